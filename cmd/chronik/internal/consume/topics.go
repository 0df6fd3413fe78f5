package consume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/runtime"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/position"
	"chronik/protocol/text"
)

// topicPollInterval is the time between two checks for topics that do not exist yet.
const topicPollInterval = 500 * time.Millisecond

// topicChoice selects topics by name and by patterns with * and ?.
type topicChoice struct{ names, patterns []string }

// topicArgs requires at least one topic.
func topicArgs(cmd *cobra.Command, a []string) error {
	if len(a) == 0 && cmd.Flags().Changed("from-time") { // In kcat, -t is the topic.
		return cli.WithHint(cmd, errors.New("topic name is missing: give it as an argument, because -t means --from-time"))
	}
	return cli.SomeArgs("topic name")(cmd, a)
}

// chooseTopics parses the arguments.
func chooseTopics(args []string) (topicChoice, error) {
	var c topicChoice
	for _, arg := range args {
		legal := func(r rune) bool {
			return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("._-", r)
		}
		at := strings.IndexFunc(arg, func(r rune) bool { return !legal(r) && r != '*' && r != '?' })
		switch {
		case at >= 0:
			return c, cli.Usagef("%q is not a topic name or pattern; patterns support only * and ?", arg)
		case strings.ContainsAny(arg, "*?"):
			c.patterns = append(c.patterns, arg)
		case !slices.Contains(c.names, arg):
			c.names = append(c.names, arg)
		}
	}
	return c, nil
}

// String describes the choice for messages.
func (c topicChoice) String() string {
	var all []string
	for _, name := range c.names {
		all = append(all, fmt.Sprintf("topic %q", name))
	}
	for _, pattern := range c.patterns {
		all = append(all, fmt.Sprintf("a topic matching %q", pattern))
	}
	return strings.Join(all, ", ")
}

// find returns the matching topics, and the names and patterns without a match.
func (c topicChoice) find(ctx context.Context, a *kadm.Client) (found []string, missing topicChoice, err error) {
	asked := c.names
	if len(c.patterns) > 0 {
		asked = nil // all
	}
	topics, err := a.ListTopicsWithInternal(ctx, asked...)
	if err != nil {
		return nil, c, cli.RequestError(err, cli.OnTopic(cli.ToRead, asked...))
	}
	for _, name := range c.names {
		switch t, listed := topics[name]; {
		case !listed, errors.Is(t.Err, kerr.UnknownTopicOrPartition):
			missing.names = append(missing.names, name)
		case t.Err != nil:
			return nil, c, cli.TopicError(name, cli.Denied(t.Err, cli.OnTopic(cli.ToRead, name)), "")
		default:
			found = append(found, name)
		}
	}
	for _, pattern := range c.patterns {
		n := len(found)
		for _, name := range slices.Sorted(maps.Keys(topics)) {
			t := topics[name]
			fits, err := path.Match(pattern, name)
			if err == nil && fits && t.Err == nil && (!t.IsInternal || pattern[0] == '_') {
				found = append(found, name)
			}
		}
		if len(found) == n {
			missing.patterns = append(missing.patterns, pattern)
		}
	}
	slices.Sort(found)
	return slices.Compact(found), missing, nil
}

// begin resolves the topics and their offsets. Without --until-end, it waits until at least one
// topic exists.
func (r *reader) begin(ctx context.Context, a *kadm.Client) error {
	f := r.flags
	found, missing, err := r.choice.find(ctx, a)
	if err != nil {
		return err
	}
	if absent := missing.String(); absent != "" {
		if f.untilEnd {
			return fmt.Errorf("%s does not exist", absent)
		}
		fmt.Fprintf(os.Stderr, "chronik: waiting for %s\n", text.Show(absent))
	}
	r.span = position.NewSpan()
	if len(found) > 0 {
		r.topics, r.missing = found, len(missing.names)
		return f.rangeFrom(r.start).Resolve(ctx, a, r.span, found...)
	}
	for len(r.topics) == 0 {
		if err := runtime.Sleep(ctx, topicPollInterval); err != nil {
			return err
		}
		if _, err := r.findLate(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// findLate looks for topics that were created after the start. By default they are read from the
// beginning, because all their records are new.
func (r *reader) findLate(ctx context.Context, a *kadm.Client) (late []string, err error) {
	found, missing, err := r.choice.find(ctx, a)
	if err != nil {
		return nil, ignoreRetriable(err)
	}
	start := r.start
	if start.Kind == position.AtEnd {
		start.Kind = position.AtBeginning
	}
	for _, name := range found {
		if slices.Contains(r.topics, name) {
			continue
		}
		now := position.NewSpan()
		if err := r.flags.rangeFrom(start).Resolve(ctx, a, now, name); err != nil {
			if ignoreRetriable(err) != nil {
				return late, err
			}
			missing.names = append(missing.names, name)
			continue
		}
		late = append(late, name)
		r.mu.Lock()
		r.topics = append(slices.Clone(r.topics), name)
		r.late = append(slices.Clone(r.late), name)
		maps.Copy(r.span.Starts, now.Starts)
		maps.Copy(r.span.Lows, now.Lows)
		maps.Copy(r.span.Ends, now.Ends)
		if r.flags.group == "" {
			maps.Copy(r.positions, now.Starts)
		}
		r.mu.Unlock()
	}
	r.mu.Lock()
	r.missing = len(missing.names)
	r.mu.Unlock()
	return late, nil
}

// ignoreRetriable returns nil for temporary errors, such as those of a new topic without leaders.
func ignoreRetriable(err error) error {
	if kerr.IsRetriable(err) || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// watchTopics adds new topics to the client until ctx is done or no more are expected.
func (r *reader) watchTopics(ctx context.Context, c *kgo.Client, end context.CancelCauseFunc) {
	a := kadm.NewClient(c)
	for r.waits() && runtime.Sleep(ctx, topicPollInterval) == nil {
		late, err := r.findLate(ctx, a)
		if err != nil && ctx.Err() == nil {
			end(err)
			return
		}
		if len(late) == 0 {
			continue
		}
		if r.flags.group != "" {
			c.AddConsumeTopics(late...)
			continue
		}
		c.AddConsumePartitions(r.offsets(late))
	}
}

// waits reports whether more topics are expected.
func (r *reader) waits() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.missing > 0 || len(r.choice.patterns) > 0 && !r.flags.bounded()
}

// offsets returns the start offsets of topics.
func (r *reader) offsets(topics []string) map[string]map[int32]kgo.Offset {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := make(map[string]map[int32]kgo.Offset)
	for at, offset := range r.span.Starts {
		if !slices.Contains(topics, at.Topic) {
			continue
		}
		if out[at.Topic] == nil {
			out[at.Topic] = make(map[int32]kgo.Offset)
		}
		out[at.Topic][at.Partition] = kgo.NewOffset().At(offset)
	}
	return out
}

// fromBeginning makes a group read late topics from the beginning where it has no committed offset.
func (r *reader) fromBeginning(_ context.Context, fetched map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.start.Kind != position.AtEnd {
		return fetched, nil
	}
	for _, topic := range r.late {
		for p, offset := range fetched[topic] {
			if offset.EpochOffset().Offset < 0 {
				fetched[topic][p] = kgo.NewOffset().AtStart()
			}
		}
	}
	return fetched, nil
}
