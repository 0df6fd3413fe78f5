package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"chronik/actors/health/doctor"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

// checkWait is the timeout for one node. A node that exceeds it is reported as a finding.
const checkWait = 5 * time.Second

// Checkup is the result of "doctor check".
type Checkup struct {
	Nodes    []int32            `json:"nodes"` // the nodes that responded
	Findings []adminapi.Finding `json:"findings"`

	names doctor.Names
}

func newDoctorCheck() *cobra.Command {
	var f doctorFlags
	var watch bool
	cmd := &cobra.Command{
		Use: "check", Short: "Check the health of a running cluster",
		Long: `Collect health findings from all nodes of a running cluster. Each finding states the
problem, when it began, its impact and the remedy. Causes come before their effects.

The checks cover unreachable nodes, network failures, full or slow disks, corrupt
data, leaderless and under-replicated shards, stuck requests, transactions and
consumer groups, clocks, certificates, and conflicting or insecure settings.

The exit code is 0 if there are no findings, and 1 otherwise. With --watch it is 1 if
there was a finding at any time.

The other nodes are discovered through the node at --admin, which relays the request to
those whose admin API listens on loopback. If other admin addresses are unreachable from
here, list all nodes in --admin, separated by commas.

--json prints an object with nodes (those that responded) and findings: kind, subject,
nodes, since, problem, advice, shard, topics, groups and, for a stuck actor, actor
(depth, messages, stack). With --watch it prints one object per second.`,
		Example: `  chronik doctor check
  chronik doctor check --watch
  chronik doctor check --admin host1,host2,host3 --json | jq '.findings[].problem'`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if watch {
				return f.watchCheckups(cmd)
			}
			c, err := f.check(cmd.Context())
			if err != nil {
				return err
			}
			if err := f.show(cmd.OutOrStdout(), c); err != nil {
				return err
			}
			return c.verdict()
		},
	}
	f.Add(cmd, "print the findings as JSON")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "repeat the check every second until interrupted, and show changes")
	return cmd
}

// verdict returns the command's error if there are findings.
func (c *Checkup) verdict() error {
	if n := len(c.Findings); n > 0 {
		return fmt.Errorf("%s found", cli.Count(n, "problem"))
	}
	return nil
}

// watchCheckups repeats the check every second. If the output is not a terminal, it prints only
// results that have changed.
func (f *doctorFlags) watchCheckups(cmd *cobra.Command) error {
	var wrong error
	shown := ""
	err := cli.WatchPages(cmd, !f.JSON, func(ctx context.Context) (string, error) {
		var page strings.Builder
		c, err := f.check(ctx)
		switch _, usage := errors.AsType[*cli.UsageError](err); {
		case usage:
			return "", err
		case ctx.Err() != nil:
			return "", nil //nolint:nilerr // interrupted
		case err != nil:
			wrong = err
			fmt.Fprintln(&page, cli.ErrorLine(err))
		default:
			if v := c.verdict(); v != nil {
				wrong = v
			}
			if err := f.show(&page, c); err != nil {
				return "", err
			}
		}
		if f.JSON || cli.OnTerminal(cmd.OutOrStdout()) {
			return page.String(), nil
		}
		if page.String() == shown {
			return "", nil
		}
		shown = page.String()
		return time.Now().Format(time.TimeOnly) + " " + shown, nil
	})
	return cmp.Or(err, wrong)
}

// answer is the result of querying one address.
type answer struct {
	addr string
	peer *adminapi.Peer // nil if the address was given by the user
	via  string         // a node that can relay the request to peer
	d    *adminapi.Diagnosis
	err  error
}

// check queries the addresses in --admin, and then those of their peers that have not responded
// yet.
func (f *doctorFlags) check(ctx context.Context) (*Checkup, error) {
	addrs, err := f.Addresses()
	if err != nil {
		return nil, err
	}
	var given []answer
	for _, addr := range addrs {
		given = append(given, answer{addr: addr})
	}
	if _, err := f.Access.Client(); err != nil { // create it before concurrent use
		return nil, err
	}
	f.askAll(ctx, given)
	var reports []*adminapi.Diagnosis
	var via string
	peers := make(map[int32]adminapi.Peer)
	for _, a := range given {
		if a.err == nil {
			reports, via = append(reports, a.d), a.addr
			for _, p := range a.d.Peers {
				peers[p.ID] = p
			}
		}
	}
	if len(reports) == 0 {
		return nil, given[0].err
	}
	for _, d := range reports {
		delete(peers, d.Node)
	}
	var others []answer
	for _, p := range peers {
		others = append(others, answer{addr: p.AdminAddr, peer: &p, via: via})
	}
	f.askAll(ctx, others)
	silent := &adminapi.Diagnosis{}
	for _, a := range slices.Concat(given, others) {
		known := slices.ContainsFunc(others, func(o answer) bool { return a.peer == nil && o.addr == a.addr })
		switch {
		case a.err != nil && !known:
			silent.Findings = append(silent.Findings, a.silence())
		case a.peer != nil && a.err == nil:
			reports = append(reports, a.d)
		}
	}
	c := &Checkup{Nodes: []int32{}, Findings: doctor.Merge(append(reports, silent)), names: doctor.NamesIn(reports)}
	for _, d := range reports {
		c.Nodes = append(c.Nodes, d.Node)
	}
	slices.Sort(c.Nodes)
	c.Nodes = slices.Compact(c.Nodes)
	return c, nil
}

func (f *doctorFlags) askAll(ctx context.Context, all []answer) {
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() { all[i].ask(ctx, f) })
	}
	wg.Wait()
}

func (a *answer) ask(ctx context.Context, f *doctorFlags) {
	if a.addr == "" {
		a.err = errors.New("the address of its admin API is unknown")
		return
	}
	a.d = new(adminapi.Diagnosis)
	began := time.Now()
	get := func(addr, query string) error {
		return (&cli.AdminFlags{Addr: addr, Wait: checkWait, Access: f.Access, Plaintext: f.Plaintext}).Get(ctx, "/api/v1/doctor"+query, a.d)
	}
	a.err = get(a.addr, "")
	if a.err == nil && a.peer != nil && a.d.Node != a.peer.ID {
		a.err = fmt.Errorf("its admin address %s leads to %s: list the addresses of all nodes in --admin",
			a.addr, doctor.Names{a.d.Node: a.d.Label}.Nodes(a.d.Node))
	}
	// A loopback address may be on another machine, unless it accepted the request and hung. An
	// older relay ignores the query and reports on itself.
	if a.err != nil && a.peer != nil && !cli.IsRemote(a.addr) && time.Since(began) < checkWait {
		a.d = new(adminapi.Diagnosis)
		if get(a.via, fmt.Sprint("?node=", a.peer.ID)) == nil && a.d.Node == a.peer.ID {
			a.err = nil
		}
	}
}

// silence returns the finding for a node that did not report its health.
func (a *answer) silence() adminapi.Finding {
	if a.peer != nil {
		return doctor.Silence(a.peer.ID, a.peer.Label, cli.ErrorLine(a.err))
	}
	return adminapi.Finding{
		Kind: adminapi.KindSilentNode, Subject: a.addr, Nodes: []int32{}, Topics: []adminapi.TopicPartitions{}, Groups: []string{},
		Problem: "the node at " + a.addr + " does not report its health: " + cli.ErrorLine(a.err), Advice: doctor.SilenceAdvice,
	}
}

func (f *doctorFlags) show(out io.Writer, c *Checkup) error {
	if f.JSON {
		return cli.NewEncoder(out).Encode(c)
	}
	if len(c.Findings) == 0 {
		_, err := text.Fprintf(out, "no problems found on %s\n", cli.Count(len(c.Nodes), "node"))
		return err
	}
	text.Fprintf(out, "%s on %s\n", cli.Count(len(c.Findings), "problem"), cli.Count(len(c.Nodes), "node"))
	for i := range c.Findings {
		printFinding(out, &c.Findings[i], c.names)
	}
	return nil
}

func printFinding(out io.Writer, f *adminapi.Finding, names doctor.Names) {
	text.Fprintf(out, "\n! %s\n", f.Problem)
	if !f.Since.IsZero() {
		text.Fprintf(out, "  since: %s, reported by %s\n", f.Since.Local().Format(time.DateTime), names.Nodes(f.Nodes...))
	}
	if impact := impactText(f); impact != "" {
		text.Fprintf(out, "  impact: %s\n", impact)
	}
	text.Fprintf(out, "  remedy: %s\n", f.Advice)
	if f.Actor == nil {
		return
	}
	text.Fprintf(out, "  mailbox: %s\n", cli.Count(f.Actor.Depth, "message"))
	for _, m := range f.Actor.Messages {
		text.Fprintf(out, "    %d %s, oldest %v\n", m.Count, m.Type, time.Duration(m.WaitedSeconds*float64(time.Second)).Round(100*time.Millisecond))
	}
	if f.Actor.Stack != "" {
		fmt.Fprintf(out, "  stack:\n    %s\n", strings.ReplaceAll(text.ShowLines(strings.TrimSpace(f.Actor.Stack)), "\n", "\n    "))
	}
}

// impactText lists the first few shards, topics and groups that a finding affects.
func impactText(f *adminapi.Finding) string {
	const most = 5
	var parts []string
	if len(f.Shards) > 0 {
		parts = append(parts, cli.Count(len(f.Shards), "shard"))
	}
	for _, t := range f.Topics {
		parts = append(parts, fmt.Sprintf("%s (%s)", t.Topic, cli.JoinInts(t.Partitions)))
	}
	for _, g := range f.Groups {
		parts = append(parts, "group "+g)
	}
	if len(parts) > most {
		parts = append(parts[:most], fmt.Sprintf("%d more", len(parts)-most))
	}
	return strings.Join(parts, ", ")
}
