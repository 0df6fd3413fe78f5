package start

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func flagErrorOf(flag string) error {
	cmd := Command(nil)
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	cmd.SetArgs([]string{"--check", "--" + flag + "=1"})
	return cmd.Execute()
}

// Goal: every Kafka key in the table is rejected with the name of our setting, spelled as the
// source spells it.
func TestKafkaNamesPointToTheSetting(t *testing.T) {
	t.Parallel()
	for _, row := range new(settings).rows() {
		for key := range strings.FieldsSeq(row.kafka) {
			dashed := strings.ReplaceAll(key, ".", "-")
			if key != row.name {
				require.ErrorContains(t, flagErrorOf(key), "is a Kafka setting: use --"+row.name+" ")
				_, _, err := loaded(t, nil, nil, key+": 1\n")
				require.ErrorContains(t, err, "is a Kafka setting: use "+row.name)
			}
			if dashed != row.name {
				require.Equal(t, "use "+variableOf(row.name), kafkaHint(dashed, variableOf))
			}
		}
	}
}

func TestKafkaNamesWithoutASetting(t *testing.T) {
	t.Parallel()
	for key, hint := range map[string]string{
		"retention.ms":                             "set retention.ms on each topic",
		"log-retention-hours":                      "set log.retention.hours on the running cluster",
		"message.max.bytes":                        "chronik config set",
		"listener.name.edge.ssl.keystore.location": "kafka-tls-cert",
		"ssl.keystore.password":                    "PEM",
		"broker.id":                                "assigns node IDs",
		"zookeeper.connect":                        "--join",
		"offsets.topic.replication.factor":         "up to three",
		"transaction.max.timeout.ms":               "chronik config set",
		"delete.topic.enable":                      "cannot be configured",
	} {
		require.ErrorContains(t, flagErrorOf(key), hint)
		_, _, err := loaded(t, nil, nil, key+": 1\n")
		require.ErrorContains(t, err, hint)
	}
	require.ErrorContains(t, flagErrorOf("kafka-adr"), "did you mean --kafka-addr?")
	_, _, err := loaded(t, nil, nil, "num.partitions=3\nlog.dirs=/data\n")
	require.ErrorContains(t, err, "server.properties")

	// Scripts may define these for their own use, so they cause only a warning.
	_, unknown, err := loaded(t, nil, []string{"CHRONIK_NODE_ID=1", "CHRONIK_LOG_DIRS=/data"}, "")
	require.NoError(t, err)
	require.Equal(t, []string{"CHRONIK_NODE_ID", "CHRONIK_LOG_DIRS"}, unknown)
}
