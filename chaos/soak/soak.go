package main

import (
	"context"
	_ "embed" // for the scenario
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/chaos/cluster"
	"chronik/chaos/experiment"
	"chronik/chaos/report"
	"chronik/chaos/scenario"
	"chronik/internal/process"
)

//go:embed soak.yaml
var scenarioText []byte

const (
	nodes = 3
	// victim is the index of the node that is killed repeatedly.
	victim = 0
	// killPause is how long it stays dead.
	killPause = 2 * time.Second
	// fullRound is the shortest round that uses the fault intervals of the scenario and killEvery.
	// Shorter rounds scale them down.
	fullRound = 4 * time.Minute
	killEvery = time.Minute
)

// soak is a soak test in progress.
type soak struct {
	options
	rec *record
	c   *cluster.Cluster
}

func (s *soak) run(ctx context.Context) (err error) {
	if s.rec.spent() >= s.total {
		return nil
	}
	life := s.rec.lives() + 1
	s.c, err = cluster.Form(ctx, cluster.Options{ClusterOptions: process.ClusterOptions{
		Binary: s.binary, Dir: filepath.Join(s.dir, "nodes"), Nodes: nodes,
		Flags: []string{"--chaos", "--log-level", "warn"},
	}})
	if err != nil {
		return err
	}
	defer s.c.Close()
	for s.rec.spent() < s.total {
		n := round{Life: life, Began: time.Now(), Seed: uint64(time.Now().UnixNano()), Violations: []string{}, Nodes: make(map[string]figures)}
		if err := s.round(ctx, &n); err != nil {
			if ctx.Err() != nil {
				return fmt.Errorf("interrupted after %v; run the same command to resume", s.rec.spent().Round(time.Second))
			}
			return fmt.Errorf("round %d: %w\n%s", len(s.rec.Rounds)+1, err, s.c.Logs())
		}
		if err := s.rec.add(n); err != nil {
			return err
		}
		fmt.Fprintln(s.out, n.line(s.rec.spent()))
	}
	return s.c.Stop(ctx, s.c.Members()...)
}

// round carries out one round.
func (s *soak) round(ctx context.Context, n *round) error {
	if err := s.clean(ctx); err != nil { // topics of an interrupted round
		return err
	}
	sc, err := s.scenario(n.Began)
	if err != nil {
		return err
	}
	while, stop := context.WithTimeout(ctx, s.length*3/4) // the victim is back before the faults are over
	defer stop()
	killed := make(chan error, 1)
	go func() { killed <- s.kill(ctx, while, &n.Kills) }()
	r, err := experiment.Run(ctx, s.experiment(sc, n.Seed))
	stop()
	if err = errors.Join(err, <-killed); err != nil {
		return err
	}
	n.take(r)
	if !r.Passed {
		if err := s.keep(r); err != nil {
			return err
		}
	}
	for _, i := range s.c.Members() {
		if err := s.c.Check(i); err != nil {
			n.Violations = append(n.Violations, err.Error())
			if err := s.c.Start(ctx, i); err != nil {
				return err
			}
		}
	}
	if err := s.clean(ctx); err != nil {
		return err
	}
	for i := victim + 1; i < nodes; i++ {
		if n.Nodes[strconv.Itoa(int(s.c.ID(i)))], err = s.measure(ctx, i); err != nil {
			return err
		}
	}
	n.Seconds = time.Since(n.Began).Seconds()
	return nil
}

// scenario returns that of a round, with topics that no other round has had.
func (s *soak) scenario(began time.Time) (*scenario.Scenario, error) {
	sc, err := scenario.Parse(scenarioText)
	if err != nil {
		return nil, err
	}
	sc.Duration = scenario.Duration(s.length)
	sc.Topics = map[string]int32{fmt.Sprintf("soak-%d", began.UnixMilli()): 12, fmt.Sprintf("soak-%d-single", began.UnixMilli()): 1}
	for i := range sc.Faults {
		f := &sc.Faults[i]
		f.Every = scenario.Duration(s.often(time.Duration(f.Every)))
		f.First = f.Every
	}
	return sc, nil
}

// often scales an interval of a full round to this round's length.
func (s *soak) often(d time.Duration) time.Duration {
	return time.Duration(float64(d) * min(1, float64(s.length)/float64(fullRound)))
}

func (s *soak) experiment(sc *scenario.Scenario, seed uint64) experiment.Options {
	opts := experiment.Options{
		Scenario: sc, Seed: seed, Bootstrap: s.c.Seeds(), Command: "go run ./chaos/soak",
		Logf: func(format string, args ...any) {
			if s.verbose {
				fmt.Fprintf(s.out, "          "+format+"\n", args...)
			}
		},
	}
	for _, i := range s.c.Members() {
		opts.Admin = append(opts.Admin, s.c.Addr(i, "admin"))
	}
	return opts
}

// kill kills the victim and starts it again until while ends.
func (s *soak) kill(ctx, while context.Context, kills *int) error {
	tick := time.NewTicker(s.often(killEvery))
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-while.Done():
			return nil
		}
		if s.c.Check(victim) != nil {
			return nil // it has crashed, which the round reports
		}
		if err := s.c.Kill(victim); err != nil {
			return err
		}
		*kills++
		select {
		case <-time.After(killPause):
		case <-while.Done():
		}
		if err := s.c.Start(ctx, victim); err != nil {
			return err
		}
	}
}

// clean deletes all topics.
func (s *soak) clean(ctx context.Context) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.c.Seeds()...))
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	topics, err := adm.ListTopics(ctx)
	if err != nil || len(topics) == 0 {
		return err
	}
	deleted, err := adm.DeleteTopics(ctx, topics.Names()...)
	return errors.Join(err, deleted.Error())
}

// keep writes the reports of a round in which something was found.
func (s *soak) keep(r *report.Report) error {
	path := filepath.Join(s.dir, fmt.Sprintf("found-%d", r.Seed))
	for ext, write := range map[string]func(io.Writer) error{".html": r.HTML, ".json": r.JSON} {
		file, err := os.Create(path + ext)
		if err != nil {
			return err
		}
		if err := errors.Join(write(file), file.Close()); err != nil {
			return err
		}
	}
	return os.WriteFile(path+".log", []byte(s.c.Logs()), 0o600)
}
