package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol/adminapi"
)

const (
	partitions = 4
	// stepLimit bounds every wait of a stage.
	stepLimit = 5 * time.Minute
)

// stage is a group and a topic of the same name. Its first failure cancels ctx, after which all
// methods return quickly.
type stage struct {
	*world
	ctx                     context.Context
	abort                   context.CancelCauseFunc
	library, name, protocol string
	log                     *os.File
	background              sync.WaitGroup
}

// run creates a stage, plays on it, and ends its processes.
func (w *world) run(ctx context.Context, library, name, protocol string, play func(*stage)) (err error) {
	s := &stage{world: w, library: library, name: library + "-" + name, protocol: protocol}
	if s.log, err = os.Create(filepath.Join(w.dir, s.name+".log")); err != nil {
		return err
	}
	defer s.log.Close()
	s.ctx, s.abort = context.WithCancelCause(ctx)
	_, err = w.admin.CreateTopic(s.ctx, partitions, -1, nil, s.name)
	s.check(err)
	play(s)
	err = context.Cause(s.ctx)
	s.abort(nil)
	s.background.Wait()
	return err
}

func (s *stage) check(err error) {
	if err != nil {
		s.abort(fmt.Errorf("%s: %w", s.name, err))
	}
}

func (s *stage) await(what string, holds func() bool) {
	for began := time.Now(); !holds() && pause(s.ctx, time.Second); {
		if time.Since(began) > stepLimit {
			s.check(errors.New("timed out waiting for " + what))
		}
	}
}

// chronik runs a command of the binary. In its arguments, $ stands for the stage's name.
func (s *stage) chronik(command string) {
	args := append(strings.Fields(strings.ReplaceAll(command, "$", s.name)), "--bootstrap", s.seeds[0])
	if out, err := exec.CommandContext(s.ctx, *binary, args...).CombinedOutput(); err != nil {
		s.check(fmt.Errorf("chronik %s: %w: %s", command, err, out))
	}
}

// member is a consumer process.
type member struct {
	input io.Closer
	kill  context.CancelFunc
	done  chan struct{}
}

// stop shuts the consumer down gracefully.
func (m *member) stop() {
	m.input.Close()
	<-m.done
}

func (s *stage) start(c consumer) *member {
	ctx, kill := context.WithCancel(s.ctx)
	command := s.commands[s.library]
	cmd := exec.CommandContext(ctx, command[0], append(command[1:len(command):len(command)], c.args(s)...)...)
	cmd.Stdout, cmd.Stderr = s.log, s.log
	input, err := cmd.StdinPipe()
	s.check(errors.Join(err, cmd.Start()))
	m := &member{input, kill, make(chan struct{})}
	s.background.Go(func() {
		defer close(m.done)
		_ = cmd.Wait() // many are meant to fail
	})
	return m
}

// supervise starts a consumer again whenever it exits.
func (s *stage) supervise(c consumer) {
	s.background.Go(func() {
		for ok := true; ok; ok = pause(s.ctx, 8*time.Second) {
			<-s.start(c).done
		}
	})
}

// healthy starts a consumer and waits until it has committed some records of each partition.
func (s *stage) healthy(c consumer) *member {
	s.produce(s.client, s.spread(3, 1)...)
	m := s.start(c)
	s.awaitCommits(3)
	return m
}

// awaitCommits waits until all partitions have at least this committed offset.
func (s *stage) awaitCommits(offset int64) {
	s.await("commits", func() bool {
		offsets, _ := s.admin.FetchOffsets(s.ctx, s.name)
		reached := 0
		offsets.Each(func(o kadm.OffsetResponse) {
			if o.At >= offset {
				reached++
			}
		})
		return reached >= partitions
	})
}

// offsets returns one offset for all partitions.
func (s *stage) offsets(at int64) (out kadm.Offsets) {
	for p := range int32(partitions) {
		out.AddOffset(s.name, p, at, -1)
	}
	return out
}

// setSession sets the session timeout of the consumer protocol, which is the group's to choose.
func (s *stage) setSession(d time.Duration) {
	if s.protocol != modern {
		return
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "consumer.session.timeout.ms", Value: new(fmt.Sprint(d.Milliseconds()))}},
	}}}
	resp, err := req.RequestWith(s.ctx, s.client)
	if s.check(err); err == nil {
		s.check(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	}
}

func (s *stage) record(partition int32, key, value string) *kgo.Record {
	return &kgo.Record{Topic: s.name, Partition: partition, Key: []byte(key), Value: []byte(value)}
}

// spread returns n records with random keys for each partition.
func (s *stage) spread(n, bytes int) (out []*kgo.Record) {
	for i := range n * partitions {
		out = append(out, s.record(int32(i%partitions), fmt.Sprint(rand.Uint32()), strings.Repeat("x", bytes)))
	}
	return out
}

func (s *stage) produce(cl *kgo.Client, records ...*kgo.Record) {
	s.check(cl.ProduceSync(s.ctx, records...).FirstErr())
}

// traffic produces records every two seconds.
func (s *stage) traffic(records func() []*kgo.Record) {
	s.background.Go(func() {
		for pause(s.ctx, 2*time.Second) {
			s.produce(s.client, records()...)
		}
	})
}

// steadyTraffic produces n small records per partition every two seconds.
func (s *stage) steadyTraffic(n int) { s.traffic(func() []*kgo.Record { return s.spread(n, 10) }) }

// transactional returns a producer whose transactions may last ten minutes.
func (s *stage) transactional() *kgo.Client {
	cl, err := s.newClient(kgo.TransactionalID(s.name), kgo.TransactionTimeout(10*time.Minute))
	if s.check(err); err != nil {
		return s.client
	}
	context.AfterFunc(s.ctx, cl.Close)
	return cl
}

// why requests the group's diagnosis from a random node.
func (s *stage) why() (*adminapi.GroupDiagnosis, error) {
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.admins[rand.N(len(s.admins))]+adminapi.GroupPath(s.name, "why"), nil)
	if err != nil {
		return nil, err
	}
	req.SetBasicAuth(operator, operator)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return nil, errors.Join(err, fmt.Errorf("%s: %s", resp.Status, body))
	}
	d := new(adminapi.GroupDiagnosis)
	return d, json.Unmarshal(body, d)
}

// report returns what the commands print about the group.
func (s *stage) report() string {
	var all []byte
	for _, command := range [][]string{{"why"}, {"group", "history"}} {
		cmd := exec.CommandContext(s.ctx, *binary, append(command, s.name, "--admin", s.admins[0], "--admin-plaintext", "--sasl-user", operator)...)
		cmd.Env = append(os.Environ(), "CHRONIK_SASL_PASSWORD="+operator)
		out, _ := cmd.CombinedOutput()
		all = append(all, out...)
	}
	return string(all)
}
