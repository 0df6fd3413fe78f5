//go:build integration

package broker_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/wal/vfs"
)

// Goal: after the loss of one of two nodes the other one names the command with which it can go
// on, before and after a restart, and that works as it is typed. Method: the arguments are taken
// from what the node says, by a shell; the recovery is the one that the command runs.
func TestLostMajorityNamesTheWayOut(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c := &trio{t: t, cfgs: []broker.Config{nodeConfig(t), nodeConfig(t)}, b: make([]*broker.Broker, 2)}
	c.cfgs[0].DataDir = filepath.Join(c.cfgs[0].DataDir, "it's here")
	c.cfgs[0].GossipAddr = freePort(t)
	c.cfgs[1].Join = []string{c.cfgs[0].GossipAddr}
	disk := vfs.NewFault(vfs.NewMem(1))
	c.cfgs[1].FS, c.cfgs[1].ShutdownTimeout, c.cfgs[1].Logger = disk, 100*time.Millisecond, zerolog.Nop()
	t.Cleanup(func() { c.stop(0) })
	c.start(0)
	cl := client(t, c.b[0])
	_, err := createWithin(ctx, kadm.NewClient(cl), 1, -1, nil, "t")
	require.NoError(t, err)
	c.start(1)
	eventually(t, func() bool {
		for _, s := range status(ctx, t, c.b[0]).Shards {
			if len(s.Replicas) != 2 || s.Replicas[0].Role != "voter" || s.Replicas[1].Role != "voter" {
				return false
			}
		}
		return true
	})
	r := &kgo.Record{Topic: "t", Value: []byte("v")}
	require.NoError(t, cl.ProduceSync(ctx, r).FirstErr())
	disk.Inject(vfs.Rule{Ops: vfs.OpSync, Err: syscall.EIO})
	go cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("lost")})
	<-c.b[1].Fatal()
	require.Error(t, c.b[1].Close(ctx))

	var said string
	eventually(t, func() bool {
		said = strings.Join(status(ctx, t, c.b[0]).Problems, "\n")
		return strings.Contains(said, "take no records until node 2 runs again")
	})
	c.stop(0)
	command := regexp.MustCompile(`run chronik (.*) and start it again`).FindStringSubmatch(said)
	require.NotNil(t, command, said)
	out, err := exec.CommandContext(ctx, "sh", "-c", `printf '%s\n' `+command[1]).Output()
	require.NoError(t, err)
	require.Equal(t, []string{"doctor", "recover-shard", "--all", "--data-dir", c.cfgs[0].DataDir}, strings.Split(strings.TrimSpace(string(out)), "\n"))
	_, err = broker.RecoverShards(broker.RecoverOptions{FS: vfs.OS(), DataDir: c.cfgs[0].DataDir, Logger: zerolog.Nop()})
	require.NoError(t, err)
	c.start(0)
	readAtLeast(ctx, t, kgo.SeedBrokers(c.b[0].Addrs().Kafka), map[spot]string{{r.Partition, r.Offset}: "v"})
}
