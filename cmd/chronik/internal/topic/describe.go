package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/topicconfig"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

func newDescribe() *cobra.Command {
	var f cli.ClientFlags
	var all bool
	cmd := &cobra.Command{
		Use: "describe NAME", Short: "Show a topic's partitions, offsets and configs",
		Long: `Show a topic's partitions with their leader, replicas and offsets, and the configs
that are set on the topic or inherited from the cluster (see 'chronik config'). Kafka
configs that Chronik stores but ignores are marked in the source column.

--json prints an object with name, id, internal, partitions (partition, leader,
leader_epoch, replicas, isr, log_start_offset, high_watermark) and configs (key,
value, source, default). default is false if the value is set on the topic. An offset
that could not be read is null, and an unknown leader is -1. The JSON always includes
all configs.`,
		Example: `  chronik topic describe orders
  chronik topic describe orders --all-configs
  chronik topic describe orders --json | jq '[.partitions[].high_watermark] | add'`,
		Args: cli.OneArg("topic name"),
		RunE: func(cmd *cobra.Command, names []string) error {
			return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
				d, err := describeTopic(ctx, a, names[0])
				if err != nil {
					return err
				}
				if f.JSON {
					return cli.PrintJSON(cmd.OutOrStdout(), d)
				}
				return d.print(cmd.OutOrStdout(), all)
			})
		},
	}
	f.Add(cmd, "print the topic as JSON")
	cmd.Flags().BoolVarP(&all, "all-configs", "a", false, "also show configs that have their default value")
	return cmd
}

// Description is a described topic in JSON output.
type Description struct {
	Name       string          `json:"name"`
	ID         string          `json:"id"`
	Internal   bool            `json:"internal"`
	Partitions []PartitionInfo `json:"partitions"`
	Configs    []ConfigInfo    `json:"configs"`
}

// PartitionInfo is a partition in JSON output.
type PartitionInfo struct {
	Partition      int32   `json:"partition"`
	Leader         int32   `json:"leader"`
	LeaderEpoch    int32   `json:"leader_epoch"`
	Replicas       []int32 `json:"replicas"`
	ISR            []int32 `json:"isr"`
	LogStartOffset *int64  `json:"log_start_offset"`
	HighWatermark  *int64  `json:"high_watermark"`
}

// ConfigInfo is a topic config in JSON output.
type ConfigInfo struct {
	Key     string  `json:"key"`
	Value   *string `json:"value"`
	Source  string  `json:"source"`
	Default bool    `json:"default"`
}

func describeTopic(ctx context.Context, a *kadm.Client, name string) (*Description, error) {
	t, err := cli.TopicDetail(ctx, a, name)
	if err != nil {
		return nil, err
	}
	starts, err := knownOffsets(ctx, a.ListStartOffsets, name)
	if err != nil {
		return nil, err
	}
	ends, err := knownOffsets(ctx, a.ListEndOffsets, name)
	if err != nil {
		return nil, err
	}
	d := &Description{Name: name, ID: cli.TopicID(t.ID), Internal: t.IsInternal, Partitions: []PartitionInfo{}}
	for _, p := range t.Partitions.Sorted() {
		d.Partitions = append(d.Partitions, PartitionInfo{
			Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch,
			Replicas: cli.OrEmpty(p.Replicas), ISR: cli.OrEmpty(p.ISR),
			LogStartOffset: offsetOf(starts, name, p.Partition), HighWatermark: offsetOf(ends, name, p.Partition),
		})
	}
	d.Configs, err = topicConfigs(ctx, a, name)
	return d, err
}

// offsetsTimeout bounds the wait for unresponsive leaders.
const offsetsTimeout = 5 * time.Second

// knownOffsets returns the offsets that are available, so that a topic can be described while some
// partitions have no leader.
func knownOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string) (kadm.ListedOffsets, error) {
	ctx, cancel := context.WithTimeout(ctx, offsetsTimeout)
	defer cancel()
	offsets, err := list(ctx, topic)
	if _, partly := errors.AsType[*kadm.ShardErrors](err); err != nil && !partly && ctx.Err() == nil {
		return nil, cli.RequestError(err, cli.OnTopic(cli.ToDescribe, topic))
	}
	return offsets, nil
}

// offsetOf returns a listed offset, or nil if it is unavailable.
func offsetOf(offsets kadm.ListedOffsets, topic string, partition int32) *int64 {
	o, ok := offsets.Lookup(topic, partition)
	if !ok || o.Err != nil {
		return nil
	}
	return &o.Offset
}

func topicConfigs(ctx context.Context, a *kadm.Client, name string) ([]ConfigInfo, error) {
	resources, err := a.DescribeTopicConfigs(ctx, name)
	if err != nil {
		return nil, cli.RequestError(err, cli.OnTopic(cli.ToDescribeConfigs, name))
	}
	r, err := resources.On(name, nil)
	if err := cmp.Or(err, r.Err); err != nil {
		return nil, cli.TopicError(name, cli.Denied(err, cli.OnTopic(cli.ToDescribeConfigs, name)), r.ErrMessage)
	}
	configs := []ConfigInfo{}
	for _, c := range r.Configs {
		configs = append(configs, ConfigInfo{
			Key: c.Key, Value: c.Value, Source: strings.ToLower(c.Source.String()),
			Default: c.Source != kmsg.ConfigSourceDynamicTopicConfig,
		})
	}
	slices.SortFunc(configs, func(a, b ConfigInfo) int { return strings.Compare(a.Key, b.Key) })
	return configs, nil
}

// caveat returns a note for a configuration that does not do what its value says.
func (d *Description) caveat(c *ConfigInfo) string {
	if k, known := topicconfig.Lookup(c.Key); known && k.Honoured == topicconfig.NoEffect {
		return ", " + k.Honoured.String()
	}
	if c.Value == nil || len(d.Partitions) == 0 {
		return ""
	}
	if instead := topicconfig.Unmet(c.Key, *c.Value, len(d.Partitions[0].Replicas)); instead != "" {
		return ", but " + instead
	}
	return ""
}

func (d *Description) print(out io.Writer, allConfigs bool) error {
	text.Fprintf(out, "topic %s, id %s\n\n", d.Name, d.ID)
	w := cli.NewTable(out, "partition", "leader", "epoch", "replicas", "in sync", "start offset", "high watermark")
	for _, p := range d.Partitions {
		w.AppendRow(table.Row{
			p.Partition, leaderText(p.Leader), p.LeaderEpoch, cli.JoinInts(p.Replicas), cli.JoinInts(p.ISR),
			cli.OrDash(p.LogStartOffset), cli.OrDash(p.HighWatermark),
		})
	}
	w.Render()
	w = cli.NewTable(out, "config", "value", "source")
	rows := 0
	for _, c := range d.Configs {
		if allConfigs || c.Source != strings.ToLower(kmsg.ConfigSourceDefaultConfig.String()) {
			w.AppendRow(table.Row{c.Key, cli.OrDash(c.Value), c.Source + d.caveat(&c)})
			rows++
		}
	}
	if rows == 0 {
		_, err := fmt.Fprintln(out, "\nall configs have their default value")
		return err
	}
	fmt.Fprintln(out)
	w.Render()
	return nil
}

func leaderText(id int32) string {
	if id < 0 {
		return "none"
	}
	return strconv.Itoa(int(id))
}
