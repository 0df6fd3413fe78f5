package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

func newDescribe() *cobra.Command {
	var f cli.ClientFlags
	cmd := &cobra.Command{
		Use: "describe GROUP", Short: "Show a group's members, assignment and lag",
		Long: `Show a consumer group's members with the partitions they are assigned, and for
each partition the committed offset, the high watermark and the lag between them.

--json prints an object with group, state, protocol_type, protocol, coordinator,
members (member_id, instance_id, client_id, client_host, assignment: topic,
partitions), partitions (topic, partition, member_id, committed, high_watermark,
lag) and total_lag. committed and lag are null where the group has not committed.`,
		Example: `  chronik group describe billing
  chronik group describe billing --json | jq .total_lag`,
		Args: cli.OneArg("group name"),
		RunE: func(cmd *cobra.Command, names []string) error {
			return f.WithAdmin(cmd, func(ctx context.Context, a *kadm.Client) error {
				d, err := describeGroup(ctx, a, names[0])
				if err != nil {
					return err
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
	Group        string           `json:"group"`
	State        string           `json:"state"`
	ProtocolType string           `json:"protocol_type"`
	Protocol     string           `json:"protocol"`
	Coordinator  int32            `json:"coordinator"`
	Members      []groupMember    `json:"members"`
	Partitions   []groupPartition `json:"partitions"`
	TotalLag     int64            `json:"total_lag"`
}

// groupMember is a member of a group in JSON output.
type groupMember struct {
	MemberID   string                `json:"member_id"`
	InstanceID *string               `json:"instance_id"`
	ClientID   string                `json:"client_id"`
	ClientHost string                `json:"client_host"`
	Assignment []cli.TopicPartitions `json:"assignment"`
}

// groupPartition is a partition that a group consumes, in JSON output.
type groupPartition struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	MemberID      string `json:"member_id"`
	Committed     *int64 `json:"committed"`
	HighWatermark *int64 `json:"high_watermark"`
	Lag           *int64 `json:"lag"`
}

func describeGroup(ctx context.Context, a *kadm.Client, name string) (*Description, error) {
	g, err := cli.RetryDial(ctx, func() (kadm.DescribedGroupLag, error) {
		lags, err := a.Lag(ctx, name)
		g := lags[name]
		return g, cmp.Or(err, g.Error())
	})
	if g.State == "Dead" || errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("group %q does not exist", name)
	}
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", name, cli.RequestError(err, cli.OnGroup(cli.ToDescribe, name), cli.OnTopic(cli.ToDescribe)))
	}
	d := &Description{
		Group: name, State: g.State, ProtocolType: g.ProtocolType, Protocol: g.Protocol, Coordinator: g.Coordinator.NodeID,
		Members: []groupMember{}, Partitions: []groupPartition{},
	}
	for i := range g.Members {
		d.Members = append(d.Members, memberOf(&g.Members[i]))
	}
	for _, l := range g.Lag.Sorted() {
		p := partitionOf(&l)
		if p.Lag != nil {
			d.TotalLag += *p.Lag
		}
		d.Partitions = append(d.Partitions, p)
	}
	return d, nil
}

func memberOf(m *kadm.DescribedGroupMember) groupMember {
	info := groupMember{
		MemberID: m.MemberID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost,
		Assignment: []cli.TopicPartitions{},
	}
	if assigned, ok := m.Assigned.AsConsumer(); ok {
		for _, t := range assigned.Topics {
			info.Assignment = append(info.Assignment, cli.TopicPartitions{Topic: t.Topic, Partitions: cli.OrEmpty(t.Partitions)})
		}
	}
	return info
}

func partitionOf(l *kadm.GroupMemberLag) groupPartition {
	p := groupPartition{Topic: l.Topic, Partition: l.Partition}
	if l.Member != nil {
		p.MemberID = l.Member.MemberID
	}
	if l.Commit.At >= 0 {
		p.Committed = &l.Commit.At
	}
	if l.End.Err == nil && l.End.Offset >= 0 {
		p.HighWatermark = &l.End.Offset
	}
	if p.Committed != nil && p.HighWatermark != nil {
		p.Lag = &l.Lag
	}
	return p
}

func (d *Description) print(out io.Writer) {
	text.Fprintf(out, "group %s, state %s, protocol %s, coordinator %d, %s, lag %d\n",
		d.Group, d.State, cli.OrNone(d.Protocol), d.Coordinator, cli.Count(len(d.Members), "member"), d.TotalLag)
	if len(d.Members) > 0 {
		fmt.Fprintln(out)
		w := cli.NewTable(out, "member", "client", "host", "assignment")
		for _, m := range d.Members {
			w.AppendRow(table.Row{m.MemberID, m.ClientID, m.ClientHost, m.assignment()})
		}
		w.Render()
	}
	if len(d.Partitions) > 0 {
		fmt.Fprintln(out)
		w := cli.NewTable(out, "topic", "partition", "committed", "high watermark", "lag", "member")
		for _, p := range d.Partitions {
			w.AppendRow(table.Row{p.Topic, p.Partition, cli.OrDash(p.Committed), cli.OrDash(p.HighWatermark), cli.OrDash(p.Lag), cli.OrNone(p.MemberID)})
		}
		w.Render()
	}
}

func (m *groupMember) assignment() string {
	topics := make([]string, 0, len(m.Assignment))
	for _, t := range m.Assignment {
		topics = append(topics, t.Topic+" "+cli.JoinInts(t.Partitions))
	}
	return cli.OrNone(strings.Join(topics, "; "))
}
