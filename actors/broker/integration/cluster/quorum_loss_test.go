//go:build integration

package cluster_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/wal/vfs"
)

// Goal: after the loss of one of two nodes the other one names the command with which it can go
// on, before and after a restart, and that works as it is typed. Method: the arguments are taken
// from what the node says, by a shell; the recovery is the one that the command runs.
func TestLostMajorityNamesTheWayOut(t *testing.T) {
	t.Parallel()
	ctx := brokertest.Context(t)
	c := brokertest.NewCluster(t, brokertest.Config(t, brokertest.Small), brokertest.Config(t, brokertest.Small))
	c.Configs[0].DataDir = filepath.Join(c.Configs[0].DataDir, "it's here")
	c.Configs[0].GossipAddr = brokertest.FreeAddr(t)
	c.Configs[1].Join = []string{c.Configs[0].GossipAddr}
	disk := vfs.NewFault(vfs.NewMem(1))
	c.Configs[1].FS, c.Configs[1].ShutdownTimeout, c.Configs[1].Logger = disk, 100*time.Millisecond, zerolog.Nop()
	c.Start(0)
	cl := brokertest.Client(t, c.Nodes[0])
	brokertest.MustCreateTopic(ctx, t, cl, 1, -1, "t")
	c.Start(1)
	brokertest.Eventually(t, func() bool {
		for _, s := range brokertest.Status(ctx, t, c.Nodes[0]).Shards {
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
	<-c.Nodes[1].Fatal()
	require.Error(t, c.Nodes[1].Close(ctx))
	c.Nodes[1] = nil

	var said string
	brokertest.Eventually(t, func() bool {
		said = strings.Join(brokertest.Status(ctx, t, c.Nodes[0]).Problems, "\n")
		return strings.Contains(said, "reject writes until node 2 runs again")
	})
	c.Stop(0)
	command := regexp.MustCompile(`run chronik (.*) and start it again`).FindStringSubmatch(said)
	require.NotNil(t, command, said)
	out, err := exec.CommandContext(ctx, "sh", "-c", `printf '%s\n' `+command[1]).Output()
	require.NoError(t, err)
	require.Equal(t, []string{"doctor", "recover-shard", "--all", "--data-dir", c.Configs[0].DataDir}, strings.Split(strings.TrimSpace(string(out)), "\n"))
	_, err = broker.RecoverShards(broker.RecoverOptions{FS: vfs.OS(), DataDir: c.Configs[0].DataDir, Logger: zerolog.Nop()})
	require.NoError(t, err)
	c.Start(0)
	brokertest.ReadAtLeast(ctx, t, kgo.SeedBrokers(c.Nodes[0].Addrs().Kafka), brokertest.Acked{brokertest.PositionOf(r): "v"})
}
