package start

import (
	"cmp"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/peers/invite"
	"chronik/cluster/topicconfig"
	"chronik/cmd/chronik/internal/cli"
)

// loaded returns start's settings from flags, variables and a config file.
func loaded(t *testing.T, args, environ []string, config string) (settings, []string, error) {
	t.Helper()
	var s settings
	f := pflag.NewFlagSet("start", pflag.ContinueOnError)
	s.add(f)
	cli.NormalizeFlags(f)
	if config != "" {
		path := filepath.Join(t.TempDir(), "chronik.yaml")
		require.NoError(t, os.WriteFile(path, []byte(config), 0o600))
		environ = append(environ, "CHRONIK_CONFIG="+path)
	}
	require.NoError(t, f.Parse(args))
	from, err := load(f, environ)
	return s, from.unknown, err
}

// Goal: a flag wins over a variable, a variable over the file, the file over
// the default. Method: give each setting in one layer more than the one before.
func TestSettingsPrecedence(t *testing.T) {
	config := `
kafka-addr: file:1
admin-addr: file:2
data-dir: file
default-partitions: 3
offsets-partitions: 7
auto-create-topics: false
shutdown-timeout: 3s
tail-bytes: 64MiB
`
	environ := []string{"CHRONIK_ADMIN_ADDR=env:2", "CHRONIK_DATA_DIR=env", "CHRONIK_DEFAULT_PARTITIONS=4", "OTHER=1"}
	s, unknown, err := loaded(t, []string{"--data-dir", "flag", "--default-partitions=5"}, environ, config)
	require.NoError(t, err)
	require.Empty(t, unknown)
	require.Equal(t, settings{
		node: broker.Config{
			DataDir: "flag", KafkaAddr: "file:1", AdminAddr: "env:2",
			Login:       broker.Login{OAuth: new(broker.OAuth).WithDefaults()},
			FormTimeout: 5 * time.Minute, GroupRebalanceDelay: 3 * time.Second,
			GroupMinSessionTimeout: 6 * time.Second, GroupMaxSessionTimeout: 30 * time.Minute, OffsetsRetention: 7 * 24 * time.Hour,
			Consumer: topicconfig.Consumer{
				SessionTimeout: 45 * time.Second, MinSessionTimeout: 6 * time.Second, MaxSessionTimeout: time.Minute, AssignmentInterval: time.Second,
				HeartbeatInterval: 5 * time.Second, MinHeartbeatInterval: 500 * time.Millisecond, MaxHeartbeatInterval: 15 * time.Second, RegexRefresh: 10 * time.Minute,
			},
			DefaultPartitions: 5, OffsetsPartitions: 7, TailBytes: 64 << 20,
			RetainLogBytes: 64 << 20, MoveBytesPerSecond: 64 << 20, SnapshotBytesPerSecond: 32 << 20, ScrubBytesPerSecond: 8 << 20,
			ReplicaSelector: "rack-aware", ScrubInterval: 7 * 24 * time.Hour, CheckpointInterval: time.Minute, ShutdownTimeout: 3 * time.Second, ReplaceVoterAfter: 5 * time.Minute,
		},
		autoCreateTopics: false, logLevel: "info", logFormat: "auto",
	}, s)
	cfg, err := s.brokerConfig(os.Stderr)
	require.NoError(t, err)
	require.True(t, cfg.NoAutoCreateTopics)
	require.Equal(t, int64(64<<20), cfg.TailBytes)
	require.Positive(t, cfg.RequestBytes)
}

// Goal: nodes on several machines need not be told their own addresses: they are
// those that the others reach. On one machine nothing leaves the loopback.
func TestOwnAddressesFollowJoin(t *testing.T) {
	for _, join := range []string{"127.0.0.1:9193", "localhost:9193", "[::1]:9193"} {
		s, _, err := loaded(t, []string{"--join", join}, nil, "")
		require.NoError(t, err)
		cfg, err := s.brokerConfig(io.Discard)
		require.NoError(t, err)
		require.Equal(t, []string{"127.0.0.1:9092", "127.0.0.1:9192", "127.0.0.1:9193"}, []string{cfg.KafkaAddr, cfg.RaftAddr, cfg.GossipAddr}, join)
	}
	own, err := net.InterfaceAddrs()
	require.NoError(t, err)
	for _, a := range own {
		ip := a.(*net.IPNet).IP
		if ip.IsLoopback() || ip.IsLinkLocalUnicast() {
			continue
		}
		host := ip.String()
		s, _, err := loaded(t, []string{"--join", net.JoinHostPort(host, "9193"), "--raft-addr", "127.0.0.1:1"}, nil, "")
		require.NoError(t, err)
		cfg, err := s.brokerConfig(io.Discard)
		require.NoError(t, err)
		require.Equal(t, []string{net.JoinHostPort(host, "9092"), "127.0.0.1:1", net.JoinHostPort(host, "9193")}, []string{cfg.KafkaAddr, cfg.RaftAddr, cfg.GossipAddr})
	}
	s, _, err := loaded(t, []string{"--join", "no-such-host.invalid:9193"}, nil, "")
	require.NoError(t, err)
	cfg, err := s.brokerConfig(io.Discard)
	if err != nil { // a machine that no other one reaches
		require.ErrorContains(t, err, "--gossip-addr")
		return
	}
	host, _, err := net.SplitHostPort(cfg.GossipAddr)
	require.NoError(t, err)
	require.False(t, net.ParseIP(host).IsLoopback())
}

// Goal: a flag that is given with its default value still wins.
func TestSettingsFlagEqualToDefaultWins(t *testing.T) {
	s, _, err := loaded(t, []string{"--data-shards", "4"}, []string{"CHRONIK_DATA_SHARDS=9"}, "data-shards: 8\n")
	require.NoError(t, err)
	require.Equal(t, 4, s.node.DataShardsPerNode)
}

// Goal: a list can be given as one value with commas or as a YAML list.
func TestSettingsLists(t *testing.T) {
	for _, config := range []string{"join: a:1,b:2\n", "join: [a:1, b:2]\n", "join:\n  - a:1\n  - b:2\n"} {
		s, _, err := loaded(t, nil, nil, config)
		require.NoError(t, err)
		require.Equal(t, []string{"a:1", "b:2"}, s.node.Join)
	}
}

// Goal: every flag has a variable and a key.
func TestSettingsEveryFlagIsAVariableAndAKey(t *testing.T) {
	values := map[string]string{"bool": "false", "int": "7", "int32": "7", "duration": "7s", "size": "7MiB", "string": "seven", "stringSlice": "a:1,b:2"}
	var defaults settings
	f := pflag.NewFlagSet("start", pflag.ContinueOnError)
	defaults.add(f)
	f.VisitAll(func(flag *pflag.Flag) {
		if flag.Name == "config" {
			return
		}
		value, ok := values[flag.Value.Type()]
		if flag.Value.Type() == "bool" && flag.DefValue == "false" {
			value = "true"
		}
		require.True(t, ok, flag.Name)
		name := "CHRONIK_" + strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_"))
		fromEnv, unknown, err := loaded(t, nil, []string{name + "=" + value}, "")
		require.NoError(t, err)
		require.Empty(t, unknown)
		fromFile, _, err := loaded(t, nil, nil, flag.Name+": "+value+"\n")
		require.NoError(t, err)
		require.Equal(t, fromEnv, fromFile, flag.Name)
		require.NotEqual(t, defaults, fromEnv, flag.Name)
	})
}

// Goal: a setting is the text that somebody wrote, wherever it stands: in the file as in a
// variable. Method: words that YAML takes for something else.
func TestSettingsAreText(t *testing.T) {
	for _, word := range []string{"010", "1.10", "0x1F", "1e3", "1_000", "+7", "yes", "True", "2026-01-31", "2026-01-31T08:00:00Z", ".inf", "0o17", "12:30:45", "9223372036854775808"} {
		fromFile, _, err := loaded(t, nil, nil, "rack: "+word+"\n")
		require.NoError(t, err, word)
		require.Equal(t, word, fromFile.node.Rack)
		fromFile, _, err = loaded(t, nil, nil, "join: ["+word+", "+word+"]\n")
		require.NoError(t, err, word)
		require.Equal(t, []string{word, word}, fromFile.node.Join)
	}
	s, _, err := loaded(t, nil, nil, "rack: \"010\" # the third one\n")
	require.NoError(t, err)
	require.Equal(t, "010", s.node.Rack)
}

// Goal: no setting is without effect: with another value of any flag the node's
// configuration is another one.
func TestSettingsReachTheNode(t *testing.T) {
	config := func(args ...string) broker.Config {
		s, _, err := loaded(t, args, nil, "")
		require.NoError(t, err)
		cfg, err := s.brokerConfig(io.Discard)
		require.NoError(t, err, args)
		return cfg
	}
	// What no value of a flag's type can be, and what a flag needs beside it.
	values := map[string]string{"bool": "true", "int": "3", "int32": "7", "duration": "7s", "size": "7MiB", "string": "127.0.0.1:7", "stringSlice": "127.0.0.1:7"}
	special := map[string]string{
		"group-consumer-max-session-timeout": "2m", "group-consumer-min-heartbeat-interval": "1s",
		"auto-create-topics": "false", "memory": "300MiB", "replica-selector": "leader", "log-level": "error", "log-format": "console",
		"listeners": "A://127.0.0.1:7", "advertised-listeners": "A://host:7",
		"listener-protocols":   "A:SSL",
		"tls-min-version":      "1.3",
		"offsets-retention":    "60d",
		"sasl-mechanisms":      "PLAIN",
		"oauth-jwks":           "other.json",
		"super-users":          "User:a",
		tokenFlag:              (&invite.Token{Links: "127.0.0.1:7", Gossip: "127.0.0.1:8"}).Text(),
		"kafka-tls-principals": "RULE:^CN=(.*)$/$1/",
	}
	tls := []string{"--cluster-tls-cert=a", "--cluster-tls-key=b", "--cluster-tls-ca=c"}
	kafkaTLS := []string{"--listeners=SSL://127.0.0.1:7", "--kafka-tls-cert=a", "--kafka-tls-key=b", "--kafka-tls-client-ca=c"}
	adminTLS := []string{"--admin-login", "--admin-tls-cert=a", "--admin-tls-key=b"}
	beside := map[string][]string{
		"advertised-listeners": {"--listeners=A://127.0.0.1:7"},
		"listener-protocols":   {"--listeners=A://127.0.0.1:7,SSL://127.0.0.1:8", "--kafka-tls-cert=a", "--kafka-tls-key=b"}, "cluster-tls-cert": tls, "cluster-tls-key": tls, "cluster-tls-ca": tls, "cluster-tls-optional": tls,
		"kafka-tls-cert": kafkaTLS, "kafka-tls-key": kafkaTLS, "kafka-tls-client-ca": kafkaTLS, "kafka-tls-client-optional": kafkaTLS,
		"kafka-tls-principals": kafkaTLS, "admin-tls-cert": adminTLS, "admin-tls-key": adminTLS, "admin-tls-client-ca": adminTLS,
		"kafka-tls-client-crl":           kafkaTLS,
		"admin-tls-client-crl":           append([]string{"--admin-tls-client-ca=c"}, adminTLS...),
		"allow-everyone-if-no-acl-found": {"--super-users=User:a"},
	}
	for _, name := range []string{"jwks", "jwks-ca", "jwks-refresh", "issuer", "audience", "principal-claim", "principal-prefix", "clock-skew"} {
		beside["oauth-"+name] = []string{"--oauth-jwks=https://127.0.0.1:7", "--oauth-issuer=a", "--oauth-audience=b"}
	}
	var s settings
	f := pflag.NewFlagSet("start", pflag.ContinueOnError)
	s.add(f)
	f.VisitAll(func(flag *pflag.Flag) {
		if flag.Name == "config" || flag.Name == "storage-failure-marker" {
			return // the command handles these itself
		}
		value := cmp.Or(special[flag.Name], values[flag.Value.Type()])
		with := beside[flag.Name]
		if reflect.DeepEqual(config(with...), config(append(slices.Clone(with), "--"+flag.Name+"="+value)...)) {
			t.Errorf("--%s %s has no effect", flag.Name, value)
		}
	})
}

// Goal: a clean stop that takes all its time is over before docker stop kills the node.
func TestSettingsStopBeforeDockerKills(t *testing.T) {
	s, _, err := loaded(t, nil, nil, "")
	require.NoError(t, err)
	cfg := broker.Config{}
	cfg.EnsureDefaults()
	require.Equal(t, cfg.ShutdownTimeout, s.node.ShutdownTimeout)
	require.Less(t, s.node.ShutdownTimeout+relayFlushTimeout, 10*time.Second)
}

// Goal: a wrong setting is refused with its name and where it came from.
func TestSettingsMistakes(t *testing.T) {
	for _, c := range []struct{ variable, config, text string }{
		{config: "rack: a\nkafka_adr: a:1\n", text: `line 2: unknown key "kafka_adr", did you mean "kafka-addr"?`},
		{config: "rack: a\n---\nname: b\n", text: "a second document begins after ---"},
		{config: "kafka:\n  addr: a:1\n", text: `unknown key "kafka"`},
		{config: "config: other.yaml\n", text: `unknown key "config"`},
		{config: "help: true\n", text: `unknown key "help"`},
		{config: "kafka-addr: [a, b]\n", text: "kafka-addr needs one value"},
		{config: "kafka-addr: {a: b}\n", text: "kafka-addr needs one value"},
		{config: "kafka-addr: a:1\nkafka-addr: b:1\n", text: "config file"},
		{config: "{", text: "config file"},
		{config: "default-partitions: many\n", text: `chronik.yaml: line 1: default-partitions: "many" is not a whole number`},
		{variable: "CHRONIK_DEFAULT_PARTITIONS=many", text: `CHRONIK_DEFAULT_PARTITIONS: "many" is not a whole number`},
		{variable: "CHRONIK_TAIL_BYTES=0", text: "CHRONIK_TAIL_BYTES: the size must be more than 0"},
		{variable: "CHRONIK_CONFIG=/does/not/exist", text: "config file /does/not/exist: "},
	} {
		_, _, err := loaded(t, nil, []string{c.variable}, c.config)
		require.ErrorContains(t, err, c.text)
		require.Equal(t, cli.ExitUsage, cli.ExitCode(err))
	}
}

// Goal: a variable that is not known is reported, not refused: other software
// sets variables with the same beginning.
func TestSettingsUnknownVariables(t *testing.T) {
	_, unknown, err := loaded(t, nil, []string{"CHRONIK_KAFKA_ADR=x", "CHRONIK_BOOTSTRAP=x", "CHRONIK_HELP=1"}, "")
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"CHRONIK_KAFKA_ADR", "CHRONIK_HELP"}, unknown)
}

func TestByteSize(t *testing.T) {
	for _, in := range []string{"1", "512", "64KiB", "3 MiB", "2GB", "1024", "1.5g"} {
		var b, again cli.ByteSize
		require.NoError(t, b.Set(in))
		require.NoError(t, again.Set(b.String()))
		require.Equal(t, b, again)
	}
	require.Error(t, new(cli.ByteSize).Set("0"))
	require.Error(t, new(cli.ByteSize).Set("-1"))
}

// Goal: what holds for one setting's text holds for all of its kind, in flags, variables and
// files alike.
func TestSettingsAreReadAsTyped(t *testing.T) {
	for _, c := range []struct{ key, text, same string }{
		{"memory", "512MB", "512MiB"},
		{"tail-bytes", "1g", "1GiB"},
		{"scrub-interval", "7d", "168h"},
		{"form-timeout", "5 min", "5m"},
		{"auto-create-topics", "no", "false"},
		{"chaos", "on", "true"},
		{"default-partitions", "010", "10"},
		{"expect", " 3 ", "3"},
		{"rack", "'\"north\"'", "north"},
		{"join", "a:1, b:2", "a:1,b:2"},
		{"admin-addr", "http://a:1/", "a:1"},
		{"listeners", "A://:1, B://:2", "A://:1,B://:2"},
	} {
		want, _, err := loaded(t, []string{"--" + c.key + "=" + c.same}, nil, "")
		require.NoError(t, err)
		unquoted := strings.Trim(c.text, "'")
		for where, read := range map[string]func() (settings, []string, error){
			"flag": func() (settings, []string, error) { return loaded(t, []string{"--" + c.key + "=" + unquoted}, nil, "") },
			"variable": func() (settings, []string, error) {
				return loaded(t, nil, []string{variableOf(c.key) + "=" + unquoted + "\r"}, "")
			},
			"file": func() (settings, []string, error) { return loaded(t, nil, nil, "\ufeff"+c.key+": "+c.text+"\r\n") },
		} {
			got, _, err := read()
			require.NoError(t, err, "%s %s", where, c.key)
			require.Equal(t, want, got, "%s %s", where, c.key)
		}
	}
}

// Goal: a setting that is there without a value counts as not given.
func TestSettingsWithoutAValue(t *testing.T) {
	defaults, _, err := loaded(t, nil, nil, "")
	require.NoError(t, err)
	got, _, err := loaded(t, nil, []string{"CHRONIK_MEMORY=", "CHRONIK_SHUTDOWN_TIMEOUT= ", "CHRONIK_DATA_DIR="}, "rack:\ntail-bytes: ~\njoin: []\n---\n")
	require.NoError(t, err)
	require.Equal(t, defaults, got)
}

// Goal: a file in the home directory is found there.
func TestSettingsKnowTheHomeDirectory(t *testing.T) {
	t.Setenv("HOME", "/home/x")
	s, _, err := loaded(t, []string{"--gossip-keys=~/keys"}, nil, "data-dir: ~/data\n")
	require.NoError(t, err)
	require.Equal(t, "/home/x/data", s.node.DataDir)
	require.Equal(t, "/home/x/keys", s.node.GossipKeys)
}
