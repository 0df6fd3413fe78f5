//go:build integration

package e2e

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"chronik/actors/peers/invite"
	"chronik/cluster/gossip"
	"chronik/cmd/chronik/internal/backup/engine"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/pki"
)

// rotatedCluster is three secured processes and the files before and after a rotation.
type rotatedCluster struct {
	*trio
	old, next bundleFiles
}

// as runs a command against a node with the first user's file.
func (c *rotatedCluster) as(files bundleFiles, node int, args ...string) result {
	c.t.Helper()
	target := []string{"--bootstrap", c.nodes[node].Fact("kafka")}
	if args[0] == "secure" || args[0] == "cluster" || args[0] == "doctor" {
		target = []string{"--admin", c.nodes[node].Fact("admin")}
	}
	return chronik(c.t, "", append(append(args, target...), "--command-config", files.Client)...)
}

func (c *rotatedCluster) rotate(timeout time.Duration) result {
	return c.as(c.old, 0, "secure", "rotate", "--bundle", c.old.Bundle, "--dir", filepath.Dir(c.next.Bundle), "--timeout", timeout.String())
}

// awaitRotateNames repeats an interrupted command until it names what it waits for.
func (c *rotatedCluster) awaitRotateNames(node int, state string) {
	c.t.Helper()
	want := regexp.MustCompile(`not complete: waiting for node ` + c.nodes[node].Fact("node_id") + ` \([^)]*\), which ` + state + `[^;]*$`)
	eventually(c.t, "the command names the node that "+state, func() bool {
		r := c.rotate(1500 * time.Millisecond)
		require.Equal(c.t, cli.ExitFailure, r.code)
		return want.MatchString(strings.Split(r.err, ". The nodes continue")[0])
	})
}

func (c *rotatedCluster) deliver(node int) {
	writeFile(c.t, filepath.Join(c.dirs[node], "secure", "next.bundle"), readFile(c.t, c.next.Bundle))
}

// client returns a Kafka client that trusts both CAs.
func (c *rotatedCluster) client(user, password string, opts ...kgo.Opt) *kgo.Client {
	return newClient(c.t, c.nodes[0].Fact("kafka"), append(opts,
		kgo.DialTLSConfig(trusting(c.t, c.next.Authorities)), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()), kgo.ConnIdleTimeout(10*time.Minute),
	)...)
}

// load produces 0, 1, 2 and so on as alice, and checks on every node that her ACLs stay enforced.
// stop returns how many records were acknowledged.
func (c *rotatedCluster) load() (stop func() int) {
	client := c.client("alice", "p", kgo.DefaultProduceTopic("orders"))
	var acked int
	var done atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for last := false; !last; acked++ {
			last = done.Load()
			if err := client.ProduceSync(c.t.Context(), kgo.StringRecord(strconv.Itoa(acked))).FirstErr(); err != nil {
				assert.ErrorIs(c.t, err, context.Canceled)
				return
			}
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: new("hidden")}}
			if resp, err := req.RequestWith(c.t.Context(), client.Broker(acked%3+1)); err == nil { // one node is down for a time
				assert.Equal(c.t, kerr.TopicAuthorizationFailed.Code, resp.Topics[0].ErrorCode)
			}
		}
	})
	c.t.Cleanup(wg.Wait)
	return func() int {
		done.Store(true)
		wg.Wait()
		return acked
	}
}

// Goal: a rotation on three nodes under load, with one node killed in the middle, loses no record
// and needs no manual repair. Afterwards each old secret is rejected.
func TestRotationUnderLoad(t *testing.T) {
	t.Parallel()
	c := &rotatedCluster{old: initBundle(t)}
	c.trio = startTrio(t, "--secure-bundle", c.old.Bundle)
	backupDir := filepath.Join(t.TempDir(), "backup")
	for _, args := range [][]string{
		{"topic", "create", "saved", "--partitions", "1"},
		{"user", "create", "alice", "--password-file", writeText(t, "p")},
		{"user", "create", "bob", "--password-file", writeText(t, "q")},
		{"acl", "add", "alice", "write", "topic:orders"},
		{"backup", backupDir},
		{"user", "delete", "bob", "--yes"},
		{"topic", "delete", "saved", "--yes"},
		{"topic", "create", "orders", "--partitions", "1"},
	} {
		c.as(c.old, 0, args...).ok(t)
	}
	token, err := invite.Parse(strings.TrimSpace(c.as(c.old, 0, "secure", "invite").ok(t).out))
	require.NoError(t, err)
	c.next = successorOf(t, c.old.Bundle, t.TempDir())
	session := c.client("admin", c.old.Password).SeedBrokers()[0]
	_, err = kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), session)
	require.NoError(t, err)
	stop := c.load()

	c.deliver(0)
	c.deliver(1)
	c.awaitRotateNames(2, "does not have the new bundle")
	c.as(c.old, 0, "secure", "invite").fails(t, cli.ExitFailure, "being rotated")
	eventually(t, "the doctor reports the rotation", func() bool {
		return strings.Contains(c.as(c.old, 0, "doctor", "check").out, "rotation of the bundle is unfinished")
	})
	c.deliver(2)
	eventually(t, "a node uses the new CA", func() bool {
		raw, _ := os.ReadFile(filepath.Join(c.dirs[1], "secure", "rotation.json"))
		return len(raw) > 0 && !strings.Contains(string(raw), `"phase":1`)
	})
	require.NoError(t, c.nodes[1].Kill())
	c.awaitRotateNames(1, "does not respond")
	c.start(1) // with the old --secure-bundle
	require.Contains(t, c.rotate(waitMax).ok(t).out, "rotation complete")

	_, err = kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), session)
	require.Error(t, err, "a connection of the old password is still open")
	_, err = token.Redeem(t.Context())
	require.Error(t, err)
	c.nodes[2].stop(t)
	c.start(2)
	require.Contains(t, c.nodes[2].log.String(), "a rotation has replaced this bundle")
	var want strings.Builder
	for i := range stop() {
		fmt.Fprintln(&want, i)
	}
	require.Equal(t, want.String(), c.as(c.next, 2, "consume", "orders", "--from-beginning", "--until-end").ok(t).out)
	for i := range c.nodes {
		c.requireOldSecretsRejected(i)
	}
	c.rotate(waitMax).ok(t)

	require.Equal(t, 1, into[engine.Restored](t, c.as(c.next, 0, "restore", backupDir, "--json")).Users)
	bob := c.client("bob", "q")
	eventually(t, "a user of the earlier backup authenticates", func() bool { return bob.Ping(t.Context()) == nil })
	startNode(t, t.TempDir(), "--secure-token", strings.TrimSpace(c.as(c.next, 0, "secure", "invite").ok(t).out))
}

func (c *rotatedCluster) requireOldSecretsRejected(node int) {
	t := c.t
	c.as(c.next, node, "cluster", "status").ok(t)
	c.as(c.next, node, "topic", "list").ok(t)
	require.Contains(t, c.as(c.old, node, "cluster", "status").err, "--tls-ca", "the node presents the old CA")
	require.Equal(t, cli.ExitFailure, c.as(c.old, node, "cluster", "status", "--tls-ca", c.next.Authority).code)
	require.Equal(t, cli.ExitFailure, c.as(c.old, node, "topic", "list", "--tls-ca", c.next.Authority).code)

	// A link that passes the TLS handshake is closed without an alert when it sends no hello.
	link := func(files pki.Paths) error {
		pair, err := tls.LoadX509KeyPair(files.Nodes, files.Nodes)
		require.NoError(t, err)
		conn, err := tls.Dial("tcp", c.nodes[node].Fact("raft"), &tls.Config{
			InsecureSkipVerify:   true,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
		})
		require.NoError(t, err)
		defer conn.Close()
		conn.CloseWrite() // the node may have closed it
		_, err = io.ReadAll(conn)
		return err
	}
	join := func(files pki.Paths) error {
		key, err := base64.StdEncoding.DecodeString(readFile(t, files.GossipKeys))
		require.NoError(t, err)
		self := gossip.Node{Name: "probe" + strconv.Itoa(node), BootEpoch: 1, RaftAddr: freeAddr(t)}
		g, err := gossip.Open(gossip.Options{BindAddr: "127.0.0.1:0", Self: self, Keys: [][]byte{key}, Events: func(gossip.Event) {}})
		require.NoError(t, err)
		defer g.Shutdown()
		_, err = g.Join(t.Context(), []string{c.nodes[node].Fact("gossip")})
		return err
	}
	old, next := nodeFiles(t, c.old.Bundle), nodeFiles(t, c.next.Bundle)
	require.Error(t, link(old))
	require.NoError(t, link(next))
	require.ErrorIs(t, join(old), gossip.ErrKeys)
}

// nodeFiles returns the certificates and keys that a node derives from a bundle.
func nodeFiles(t *testing.T, bundle string) pki.Paths {
	t.Helper()
	b, err := pki.Read(bundle)
	require.NoError(t, err)
	dir := t.TempDir()
	_, err = pki.Open(dir, b, nil)
	require.NoError(t, err)
	return pki.PathsIn(dir)
}
