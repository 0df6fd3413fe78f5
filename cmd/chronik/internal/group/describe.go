package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

func newDescribe() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use: "describe GROUP", Short: "Show a group's members, assignment and lag",
		Long: `Show a consumer group's members with the partitions they are assigned, and for
each partition the committed offset, the high watermark and the lag between them.
The lag in seconds is the age of the next unread batch, and needs permission to read
the topic. A group of the consumer protocol also has epochs and a target assignment.

--json prints an object with group, type, state, protocol_type, protocol (the
assignor), coordinator, epoch, assignment_epoch, members (member_id, instance_id,
client_id, client_host, type, epoch, topics, regex, assignment and target: topic,
partitions), partitions (topic, partition, member_id, committed, high_watermark,
lag, lag_seconds) and total_lag. committed and lag are null where the group has not
committed, and lag_seconds where it is unknown. Epochs and target are null in a
classic group.`,
		Example: `  chronik group describe billing
  chronik group describe billing --json | jq .total_lag`,
		Args: cli.OneArg("group name"),
		RunE: func(cmd *cobra.Command, names []string) error {
			return f.WithClient(cmd, func(ctx context.Context, c *kgo.Client) error {
				d, err := describeGroup(ctx, c, names[0])
				if errors.Is(err, kerr.GroupIDNotFound) {
					return cli.GroupError(names[0], err)
				}
				if err != nil {
					return fmt.Errorf("group %q: %w", names[0], cli.RequestError(err, cli.OnGroup(cli.ToDescribe, names[0]), cli.OnTopic(cli.ToDescribe)))
				}
				return cli.Print(cmd, f.JSON, d, d.print)
			})
		},
	}
	f.Add(cmd, "print the group as JSON")
	return cmd
}

// Description is a described group in JSON output.
type Description struct {
	Group           string           `json:"group"`
	Type            string           `json:"type"`
	State           string           `json:"state"`
	ProtocolType    string           `json:"protocol_type"`
	Protocol        string           `json:"protocol"`
	Coordinator     int32            `json:"coordinator"`
	Epoch           *int32           `json:"epoch"`
	AssignmentEpoch *int32           `json:"assignment_epoch"`
	Members         []groupMember    `json:"members"`
	Partitions      []groupPartition `json:"partitions"`
	TotalLag        int64            `json:"total_lag"`
}

// groupMember is a member of a group in JSON output.
type groupMember struct {
	MemberID   string                `json:"member_id"`
	InstanceID *string               `json:"instance_id"`
	ClientID   string                `json:"client_id"`
	ClientHost string                `json:"client_host"`
	Type       string                `json:"type"`
	Epoch      *int32                `json:"epoch"`
	Topics     []string              `json:"topics"`
	Regex      *string               `json:"regex"`
	Assignment []cli.TopicPartitions `json:"assignment"`
	Target     []cli.TopicPartitions `json:"target"`
}

// groupPartition is a partition that a group consumes, in JSON output.
type groupPartition struct {
	Topic         string   `json:"topic"`
	Partition     int32    `json:"partition"`
	MemberID      string   `json:"member_id"`
	Committed     *int64   `json:"committed"`
	HighWatermark *int64   `json:"high_watermark"`
	Lag           *int64   `json:"lag"`
	LagSeconds    *float64 `json:"lag_seconds"`
}

func describeGroup(ctx context.Context, c *kgo.Client, name string) (*Description, error) {
	g, err := cli.DescribeGroup(ctx, c, name)
	if err != nil {
		return nil, err
	}
	d := &Description{Group: name, Members: []groupMember{}, Partitions: []groupPartition{}}
	if g.Consumer != nil {
		d.setConsumer(g.Consumer)
	} else {
		d.setClassic(g.Classic)
	}
	if err := d.addLag(ctx, kadm.NewClient(c)); err != nil {
		return nil, err
	}
	d.addAges(ctx, c)
	return d, nil
}

func (d *Description) setClassic(g *kadm.DescribedGroup) {
	d.Type, d.State, d.ProtocolType, d.Protocol, d.Coordinator = typeClassic, g.State, g.ProtocolType, g.Protocol, g.Coordinator.NodeID
	for _, m := range g.Members {
		info := groupMember{
			MemberID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost,
			Type: typeClassic, Topics: []string{}, Assignment: []cli.TopicPartitions{},
		}
		if subscription, ok := m.Join.AsConsumer(); ok {
			info.Topics = cli.OrEmpty(subscription.Topics)
		}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				info.Assignment = append(info.Assignment, cli.TopicPartitions{Topic: t.Topic, Partitions: cli.OrEmpty(t.Partitions)})
			}
		}
		d.Members = append(d.Members, info)
	}
}

func (d *Description) setConsumer(g *kadm.DescribedConsumerGroup) {
	d.Type, d.State, d.ProtocolType, d.Protocol, d.Coordinator = typeConsumer, g.State, "consumer", g.AssignorName, g.Coordinator.NodeID
	d.Epoch, d.AssignmentEpoch = &g.Epoch, &g.AssignmentEpoch
	for i := range g.Members {
		m := &g.Members[i]
		info := groupMember{
			MemberID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost,
			Type: typeConsumer, Epoch: &m.MemberEpoch, Topics: cli.OrEmpty(m.SubscribedTopics),
			Assignment: partitionsOf(m.Assignment), Target: partitionsOf(m.TargetAssignment),
		}
		if m.MemberType == 0 {
			info.Type = typeClassic
		}
		if m.SubscribedTopicRegex != nil && *m.SubscribedTopicRegex != "" {
			info.Regex = m.SubscribedTopicRegex
		}
		d.Members = append(d.Members, info)
	}
}

func partitionsOf(set kadm.TopicsSet) []cli.TopicPartitions {
	all := []cli.TopicPartitions{}
	for _, t := range set.Sorted() {
		all = append(all, cli.TopicPartitions{Topic: t.Topic, Partitions: cli.OrEmpty(t.Partitions)})
	}
	return all
}

func (d *Description) print(out io.Writer) {
	text.Fprintf(out, "group %s, state %s, protocol %s, coordinator %d, %s, lag %d\n",
		d.Group, d.State, cli.OrNone(d.Protocol), d.Coordinator, cli.Count(len(d.Members), "member"), d.TotalLag)
	if d.Type == typeConsumer {
		fmt.Fprintf(out, "type consumer, epoch %d, assignment epoch %d\n", *d.Epoch, *d.AssignmentEpoch)
	}
	if len(d.Members) > 0 {
		fmt.Fprintln(out)
		header := []string{"member", "client", "host", "assignment"}
		if d.Type == typeConsumer {
			header = append(header, "target", "epoch", "type")
		}
		w := cli.NewTable(out, header...)
		for i := range d.Members {
			m := &d.Members[i]
			row := table.Row{m.MemberID, m.ClientID, m.ClientHost, partitionsText(m.Assignment), partitionsText(m.Target), cli.OrDash(m.Epoch), m.Type}
			w.AppendRow(row[:len(header)])
		}
		w.Render()
	}
	if len(d.Partitions) > 0 {
		fmt.Fprintln(out)
		w := cli.NewTable(out, "topic", "partition", "committed", "high watermark", "lag", "member", "lag seconds")
		for _, p := range d.Partitions {
			seconds := "-"
			if p.LagSeconds != nil {
				seconds = fmt.Sprintf("%.0f", *p.LagSeconds)
			}
			w.AppendRow(table.Row{p.Topic, p.Partition, cli.OrDash(p.Committed), cli.OrDash(p.HighWatermark), cli.OrDash(p.Lag), cli.OrNone(p.MemberID), seconds})
		}
		w.Render()
	}
}

func partitionsText(all []cli.TopicPartitions) string {
	topics := make([]string, 0, len(all))
	for _, t := range all {
		topics = append(topics, t.Topic+" "+cli.JoinInts(t.Partitions))
	}
	return cli.OrNone(strings.Join(topics, "; "))
}
