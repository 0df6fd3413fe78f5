package groupfsm

import (
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/cluster/assignor"
)

// kafkaRecords returns the records that testdata/kafka/Records.java wrote with Kafka 4.4's classes.
func kafkaRecords(t testing.TB) map[string]Record {
	raw, err := os.ReadFile("testdata/kafka/records.txt")
	require.NoError(t, err)
	records := map[string]Record{}
	for line := range strings.Lines(string(raw)) {
		fields := strings.Fields(line)
		key, err := hex.DecodeString(fields[1])
		require.NoError(t, err)
		value, err := hex.DecodeString(fields[2])
		require.NoError(t, err)
		records[fields[0]] = Record{Key: key, Value: value}
	}
	return records
}

// Goal: Kafka's records decode to the values that it wrote, and encode to the same bytes.
func TestConsumerRecordsMatchKafka(t *testing.T) {
	t.Parallel()
	a, b := [16]byte{1}, [16]byte{2}
	cases := map[string]struct {
		name     string
		value    consumerValue
		readOnly bool // Chronik encodes the value differently
	}{
		"group":             {value: &groupEpochValue{Epoch: 7, MetadataHash: -2}},
		"group-minimal":     {value: &groupEpochValue{Epoch: 7}},
		"old-topics":        {value: &topicMetadataValue{}, readOnly: true},
		"member-minimal":    {name: "m", value: &memberValue{RebalanceTimeoutMs: -1}},
		"member-null-regex": {name: "m", value: &memberValue{RebalanceTimeoutMs: -1}, readOnly: true},
		"member": {name: "m", value: &memberValue{
			InstanceID: "i", RackID: "r", ClientID: "c", ClientHost: "/h", Topics: []string{"a", "b"}, Regex: "x.*",
			RebalanceTimeoutMs: 300000, Assignor: "range",
			Classic: &classicValue{SessionTimeoutMs: 45000, Protocols: []classicProtocol{{"sticky", []byte{1, 2}}, {Name: "empty"}}},
		}},
		"target-epoch":         {value: &targetEpochValue{Epoch: 6, TimestampMs: 1234567890123}},
		"target-epoch-minimal": {value: &targetEpochValue{Epoch: 6}},
		"target":               {name: "m", value: &targetValue{Partitions: assignor.Assignment{a: {0, 2}, b: {1}}}},
		"target-minimal":       {name: "m", value: &targetValue{}},
		"current": {name: "m", value: &currentValue{
			Epoch: 5, PreviousEpoch: 4, State: 1,
			Assigned: ownedPartitions{a: {{0, 3}, {2, 5}}, b: {{1, 4}}}, Revoking: ownedPartitions{b: {{7, 2}}},
		}},
		"current-unsorted":       {name: "m", value: &currentValue{Epoch: 5, Assigned: ownedPartitions{a: {{0, 3}, {2, 5}}}}, readOnly: true},
		"current-without-epochs": {name: "m", value: &currentValue{Epoch: 5, Assigned: ownedPartitions{a: {{2, 5}}}}, readOnly: true},
		"regex":                  {name: "x.*", value: &regexValue{Topics: []string{"x1", "x2"}, Version: 9, TimestampMs: 1234567890123}},
	}
	records := kafkaRecords(t)
	require.Len(t, records, len(cases))
	for name, c := range cases {
		kafka := records[name]
		key, value, err := decodeConsumerRecord(0, kafka.Key, kafka.Value)
		require.NoError(t, err, name)
		require.Equal(t, consumerKey{Type: c.value.recordType(), Group: "g", Name: c.name}, key, name)
		require.Equal(t, c.value, value, name)
		require.Equal(t, Record{Key: kafka.Key}, consumerTombstone(key.Type, "g", c.name), name)
		if !c.readOnly {
			require.Equal(t, kafka, consumerRecord("g", c.name, c.value), name)
		}
	}
}

// Goal: truncated records and later versions are errors; tombstones and unknown tags are not.
func TestConsumerRecordErrors(t *testing.T) {
	t.Parallel()
	records := kafkaRecords(t)
	delete(records, "old-topics") // its value is not read
	var bad *RecordError
	for name, r := range records {
		for n := range r.Key {
			_, _, err := decodeConsumerRecord(0, r.Key[:n], r.Value)
			require.ErrorAs(t, err, &bad, "%s: %d bytes of the key", name, n)
		}
		for n := range r.Value {
			_, _, err := decodeConsumerRecord(0, r.Key, r.Value[:n])
			require.ErrorAs(t, err, &bad, "%s: %d bytes of the value", name, n)
		}
		_, _, err := decodeConsumerRecord(0, r.Key, slices.Concat([]byte{0, 1}, r.Value[2:]))
		require.ErrorContains(t, err, "version 1", name)
		_, value, err := decodeConsumerRecord(0, r.Key, nil)
		require.NoError(t, err, name)
		require.Nil(t, value, name)
	}
	_, _, err := decodeConsumerRecord(0, []byte{0, 9, 0, 1, 'g'}, nil)
	require.ErrorIs(t, err, ErrUnknownRecord)

	key := records["group"].Key
	_, value, err := decodeConsumerRecord(0, key, []byte{0, 0, 0, 0, 0, 7, 2, 0, 8, 0, 0, 0, 0, 0, 0, 0, 3, 5, 1, 0xff})
	require.NoError(t, err)
	require.Equal(t, &groupEpochValue{Epoch: 7, MetadataHash: 3}, value)
	_, _, err = decodeConsumerRecord(0, key, []byte{0, 0, 0, 0, 0, 7, 1, 0, 1, 0, 0, 0, 0, 0, 0, 0, 3})
	require.ErrorAs(t, err, &bad, "a tagged field must not be read beyond its length")
}

// Goal: any input is rejected, or decodes to a value that survives encoding and owns its memory.
func FuzzConsumerRecord(f *testing.F) {
	for _, r := range kafkaRecords(f) {
		f.Add(r.Key, r.Value)
	}
	f.Fuzz(func(t *testing.T, rawKey, rawValue []byte) {
		rawValue = slices.Clone(rawValue)
		key, value, err := decodeConsumerRecord(0, rawKey, rawValue)
		if value == nil {
			return
		}
		require.NoError(t, err)
		r := consumerRecord(key.Group, key.Name, value)
		clear(rawValue)
		keyAgain, valueAgain, err := decodeConsumerRecord(0, r.Key, r.Value)
		require.NoError(t, err)
		require.Equal(t, key, keyAgain)
		require.Equal(t, value, valueAgain)
	})
}
