package cli

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/protocol/text"
)

// TopicDetail returns the metadata of one topic.
func TopicDetail(ctx context.Context, a *kadm.Client, name string) (kadm.TopicDetail, error) {
	topics, err := a.ListTopics(ctx, name)
	if err != nil {
		return kadm.TopicDetail{}, RequestError(err, OnTopic(ToDescribe, name))
	}
	t := topics[name]
	if t.Err != nil {
		return t, TopicError(name, Denied(t.Err, OnTopic(ToDescribe, name)), "")
	}
	return t, nil
}

// PartitionKey is a partition of a topic.
type PartitionKey struct {
	Topic     string
	Partition int32
}

// String returns the partition as TOPIC-N.
func (p PartitionKey) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// Listed returns a partition's offset from a ListOffsets result, or its error.
func Listed(offsets kadm.ListedOffsets, topic string, partition int32) (int64, error) {
	o, ok := offsets.Lookup(topic, partition)
	if !ok {
		return 0, errors.New("the broker's response has no offset for the partition")
	}
	return o.Offset, RequestError(o.Err, OnTopic(ToRead, topic))
}

// TopicPartitions are assigned partitions in JSON output.
type TopicPartitions struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
}

// TopicID formats a topic ID as Kafka's tools do.
func TopicID(id kadm.TopicID) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// TopicError adds the topic's name to a broker's error.
func TopicError(name string, err error, message string) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("topic %q does not exist", name)
	case errors.Is(err, kerr.TopicAlreadyExists):
		return fmt.Errorf("topic %q already exists", name)
	}
	return fmt.Errorf("topic %q: %w", name, KafkaError(err, message))
}

// ParseTopicConfigs parses the KEY=VALUE arguments of a flag that sets topic configs. It converts
// durations and sizes with a unit to milliseconds and bytes.
func ParseTopicConfigs(flag string, args []string) ([]Pair, error) {
	pairs, err := ParsePairs(flag, args)
	for i := range pairs {
		p := &pairs[i]
		if p.Key, err = text.Word(p.Key); err == nil {
			p.Value, err = topicConfigValue(p.Key, p.Value)
		}
		if err != nil {
			return nil, Usagef("%s %s: %w", flag, p.Key, err)
		}
	}
	return pairs, err
}

func topicConfigValue(key, value string) (string, error) {
	word, err := text.Word(value)
	if err != nil {
		return "", err
	}
	if _, err := strconv.ParseInt(word, 10, 64); err == nil {
		return word, nil
	}
	switch {
	case strings.HasSuffix(key, ".ms"):
		d, err := text.Duration(word)
		if err != nil {
			return "", fmt.Errorf("%w, or a number of milliseconds", err)
		}
		if d%time.Millisecond != 0 {
			return "", fmt.Errorf("%q is not a whole number of milliseconds", value)
		}
		return strconv.FormatInt(d.Milliseconds(), 10), nil
	case strings.HasSuffix(key, ".bytes"):
		return convert(text.Size, func(n int64) string { return strconv.FormatInt(n, 10) })(word)
	case strings.HasSuffix(key, ".enable"):
		return convert(text.Bool, strconv.FormatBool)(word)
	}
	return word, nil
}
