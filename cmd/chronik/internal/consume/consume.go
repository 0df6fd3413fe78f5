// Package consume implements "chronik consume".
package consume

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/position"
)

type consumeFlags struct {
	cli.ClientFlags
	position.StartFlags
	untilEnd       bool
	untilOffset    int64
	hasUntilOffset bool
	untilTime      string
	end            position.Point
	partitions     []int32
	group, format  string
	maxMessages    int64
	readCommitted  bool
}

// Command returns the consume command.
func Command() *cobra.Command {
	var f consumeFlags
	cmd := &cobra.Command{
		Use: "consume TOPIC...", Short: "Print records", GroupID: cli.GroupClient,
		Long: `Print the records of topics, by default one value per line. Without flags, the command
prints new records until Ctrl-C. --until-end prints the existing records and exits.
--until-offset and --until-time stop before that record in each partition.

` + position.TimeHelp + `

A topic name may contain * for any text and ? for one character. Such a pattern also
matches topics that are created later. The command waits for a topic that does not exist
and reads it from the beginning; with --until-end, a missing topic is an error.

With --group, reading resumes at the group's committed offsets, and the start flags apply
only to partitions without one. The command commits what it has printed and leaves the
group on exit. Without --group, it reads the partitions that the topic has at the start.

Control characters are escaped on a terminal. Files and pipes receive the exact bytes.

--json prints one object per line with topic, partition, offset, timestamp (RFC
3339, UTC, null if the record has none), key, value (null if absent) and headers
(an array of key, value). Bytes that are not UTF-8 are base64, marked by a field
key_encoding or value_encoding with the value "base64".

--format takes a layout with %t topic, %p partition, %o offset, %k key, %v value,
%d timestamp in milliseconds or %d{go#2006-01-02 15:04:05#}, %h{ %k=%v } headers,
%K and %V lengths, %% and the escapes \t \n \xNN. It does not add a newline.
--format json is the same as --json.`,
		Example: `  chronik consume orders --from-beginning --until-end
  chronik consume orders --from-time 10m --json | jq -r .value
  chronik consume orders --offset -5 --until-end --format '%p:%o %k=%v\n'
  chronik consume orders --partition 3 --offset 1200 --max-messages 10
  chronik consume orders --from-time 2026-01-31T08:00:00Z --until-time 2026-01-31T09:00:00Z
  chronik consume 'orders.*' payments --format '%t %v\n'
  chronik consume orders --group billing`,
		Args: topicArgs,
		RunE: func(cmd *cobra.Command, a []string) error {
			f.HasOffset, f.hasUntilOffset = cmd.Flags().Changed("offset"), cmd.Flags().Changed("until-offset")
			return f.run(cmd, a)
		},
	}
	f.Add(cmd, "print one JSON object per record")
	fl := cmd.Flags()
	fl.BoolVarP(&f.FromBeginning, "from-beginning", "B", false, "start at the first record")
	fl.StringVarP(&f.Offset, "offset", "o", "", "start at this `offset`; -N is N records before the end, and beginning and end also work")
	fl.StringVarP(&f.FromTime, "from-time", "t", "", "start at this `time`, such as 2026-01-31T08:00:00Z, or 10m for ten minutes ago")
	fl.Int32SliceVarP(&f.partitions, "partition", "p", nil, "read only these partitions")
	fl.BoolVarP(&f.untilEnd, "until-end", "e", false, "stop at the topic's current end; starts at the beginning by default")
	fl.Int64Var(&f.untilOffset, "until-offset", 0, "stop before this offset; -N is N records before the end; starts at the beginning by default")
	fl.StringVar(&f.untilTime, "until-time", "", "stop before the first record at or after this `time`; starts at the beginning by default")
	fl.Int64VarP(&f.maxMessages, "max-messages", "n", 0, "stop after this many records")
	fl.StringVarP(&f.group, "group", "g", "", "join this consumer group and commit offsets")
	fl.StringVarP(&f.format, "format", "f", `%v\n`, "`layout` of each record, or json")
	fl.BoolVar(&f.readCommitted, "read-committed", false, "skip records of open and aborted transactions")
	return cmd
}

// check rejects contradictory flags.
func (f *consumeFlags) check(cmd *cobra.Command) error {
	switch {
	case cli.CountGiven(f.untilEnd, f.hasUntilOffset, f.untilTime != "") > 1:
		return cli.Usagef("only one of --until-end, --until-offset and --until-time can be given")
	case cli.CountGiven(f.FromBeginning, f.HasOffset, f.FromTime != "") > 1:
		return cli.Usagef("only one of --from-beginning, --offset and --from-time can be given")
	case f.group != "" && (f.HasOffset || len(f.partitions) > 0):
		return cli.Usagef("--group cannot be used with --offset or --partition: the group's assignment and offsets apply")
	case f.JSON && cmd.Flags().Changed("format"):
		return cli.Usagef("only one of --json and --format can be given")
	case f.maxMessages < 0 || cmd.Flags().Changed("max-messages") && f.maxMessages == 0:
		return cli.Usagef("--max-messages must be at least 1, not %d", f.maxMessages)
	}
	return nil
}

// options returns the client options that apply with and without a group.
func (f *consumeFlags) options() []kgo.Opt {
	isolation := kgo.ReadUncommitted()
	if f.readCommitted {
		isolation = kgo.ReadCommitted()
	}
	// Control records are not printed, but they advance the position towards the end.
	return []kgo.Opt{
		kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords(), kgo.FetchMaxBytes(16 << 20),
		// A fetch of partitions at their end must not hold up the others for long.
		kgo.FetchMaxWait(500 * time.Millisecond),
	}
}

func (f *consumeFlags) run(cmd *cobra.Command, topics []string) error {
	if err := f.check(cmd); err != nil {
		return err
	}
	choice, err := chooseTopics(topics)
	if err != nil {
		return err
	}
	now := time.Now()
	start, err := f.Start(now)
	if err != nil {
		return err
	}
	if start.Kind == position.AtEnd && !f.HasOffset && f.bounded() {
		start.Kind = position.AtBeginning
	}
	if f.end, err = f.endAt(now); err != nil {
		return err
	}
	sink, err := f.newSink(cmd.OutOrStdout(), cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	c, err := f.Connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	r := &reader{flags: f, choice: choice, start: start, sink: sink, left: f.maxMessages, positions: make(map[cli.PartitionKey]int64)}
	if err := r.begin(ctx, kadm.NewClient(c)); err != nil {
		return f.quiet(err)
	}
	if f.group != "" {
		return r.readGroup(ctx, kadm.NewClient(c))
	}
	return f.quiet(r.readPartitions(ctx))
}

// quiet returns nil for a closed pipe or an interrupt. An interrupt remains an error if an end was
// requested, because the output is then incomplete.
func (f *consumeFlags) quiet(err error) error {
	switch {
	case isBrokenPipe(err):
		return nil
	case errors.Is(err, context.Canceled) && f.bounded():
		return errors.New("interrupted before the requested end")
	case errors.Is(err, context.Canceled):
		return nil
	}
	return err
}

// bounded reports whether an end was requested.
func (f *consumeFlags) bounded() bool { return f.untilEnd || f.hasUntilOffset || f.untilTime != "" }

// endAt returns where to stop.
func (f *consumeFlags) endAt(now time.Time) (position.Point, error) {
	switch {
	case f.hasUntilOffset:
		return position.Point{Kind: position.AtOffset, Offset: f.untilOffset}, nil
	case f.untilTime != "":
		t, err := position.ParseTime("--until-time", f.untilTime, now)
		if err == nil && t.After(now) {
			err = cli.Usagef("--until-time %q is in the future; to read for a limited time, use 'timeout 10m chronik consume ...'", f.untilTime)
		}
		return position.Point{Kind: position.AtTime, Milli: t.UnixMilli()}, err
	}
	return position.Point{}, nil
}

// rangeFrom returns the records to read from start on.
func (f *consumeFlags) rangeFrom(start position.Point) position.Range {
	return position.Range{Start: start, End: f.end, Partitions: f.partitions, ReadCommitted: f.readCommitted}
}
