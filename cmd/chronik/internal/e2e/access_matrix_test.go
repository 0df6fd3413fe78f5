//go:build integration

package e2e

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"chronik/actors/serve/certs/certstest"
	"chronik/actors/serve/sasl/oauth/oauthtest"
)

// matrixCluster is a secured cluster whose nodes have every kind of listener and authentication.
type matrixCluster struct {
	t      *testing.T
	ca     *certstest.Authority // of client certificates, and of the nodes' own
	issuer *oauthtest.Issuer
	roots  *x509.CertPool
	nodes  []*node
	admin  []string // the flags with which commands run as the super user
	// migrating says that the PLAINTEXT listeners are those of a migration.
	migrating bool
	adminTLS  bool
}

// waysToSecure each start two nodes. The second has no flag about ACLs.
var waysToSecure = map[string]func(c *matrixCluster){
	"secure and invitation": func(c *matrixCluster) {
		dir := c.t.TempDir()
		c.start(dir, c.adminCA("--secure")...)
		c.useBundle(filepath.Join(dir, "secure"))
		c.invite()
	},
	"secure with super users and invitation": func(c *matrixCluster) {
		dir := c.t.TempDir()
		c.start(dir, c.adminCA("--secure", "--super-users", "User:admin")...)
		c.useBundle(filepath.Join(dir, "secure"))
		c.migrating = false
		c.invite()
	},
	"bundle": func(c *matrixCluster) {
		bundle := c.newBundle()
		c.start(c.t.TempDir(), bundle...)
		c.start(c.t.TempDir(), append(bundle, c.join(0)...)...)
	},
	"rolling migration": func(c *matrixCluster) {
		dirs := []string{c.t.TempDir(), c.t.TempDir()}
		c.nodes = append(c.nodes, startNode(c.t, dirs[0]))
		c.nodes = append(c.nodes, startNode(c.t, dirs[1], c.join(0)...))
		bundle := c.newBundle()
		for _, dir := range dirs {
			c.nodes[0].stop(c.t)
			c.nodes = c.nodes[1:]
			c.start(dir, slices.Concat(bundle, c.join(0), []string{"--cluster-tls-optional"})...)
		}
	},
	"own certificates": func(c *matrixCluster) {
		own := c.ca.Issue(c.t, pkix.Name{CommonName: "node"}, 365*24*time.Hour)
		keys := writeText(c.t, base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32))))
		c.adminTLS = true
		c.withSuperUser(c.adminCA("--admin-login", "--admin-tls-cert", own.Cert, "--admin-tls-key", own.Key,
			"--cluster-tls-cert", own.Cert, "--cluster-tls-key", own.Key, "--cluster-tls-ca", c.ca.File, "--gossip-keys", keys))
	},
	"super users": func(c *matrixCluster) { c.withSuperUser(nil) },
}

// Goal: however a cluster is secured, a principal without ACLs can do nothing on any listener of any
// node, the migration listener aside. Method: the same requests succeed once an ACL allows them.
func TestPrincipalWithoutACLsCanDoNothing(t *testing.T) {
	t.Parallel()
	for way, build := range waysToSecure {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			c := &matrixCluster{t: t, ca: certstest.New(t), issuer: oauthtest.New(false)}
			t.Cleanup(c.issuer.Close)
			c.roots = c.ca.Pool()
			build(c)
			c.run("user", "create", "stranger", "--password-file", writeText(t, "p"))
			c.run("topic", "create", "payroll", "--replication-factor", "1")
			// The node that shows this topic has applied all earlier changes.
			c.run("acl", "add", "*", "describe", "topic:public")
			c.run("topic", "create", "public", "--replication-factor", "1")
			for _, caller := range c.callers() {
				caller.requireSees(t, "public")
				if caller.listener == "PLAINTEXT" && c.migrating {
					caller.requireSees(t, "payroll", "public")
					continue
				}
				caller.requireDenied(t)
			}
			c.requireAdminAPIDenies()
			c.run("acl", "add", "*", "describe", "topic:payroll")
			for _, caller := range c.callers() {
				caller.requireSees(t, "payroll", "public")
			}
		})
	}
}

func (c *matrixCluster) start(dir string, flags ...string) {
	n := startNode(c.t, dir, append([]string{
		"--listeners", "SASL_SSL://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0",
		"--kafka-tls-client-ca", c.ca.File, "--kafka-tls-client-optional",
		"--oauth-jwks", c.issuer.Config().JWKS, "--oauth-issuer", oauthtest.Name, "--oauth-audience", oauthtest.Audience,
	}, flags...)...)
	c.nodes = append(c.nodes, n)
}

func (c *matrixCluster) adminCA(flags ...string) []string {
	return slices.Clip(append(flags, "--admin-tls-client-ca", c.ca.File))
}

func (c *matrixCluster) join(i int) []string { return []string{"--join", c.nodes[i].Fact("gossip")} }

// run runs a command as the super user.
func (c *matrixCluster) run(args ...string) string {
	c.t.Helper()
	n := c.nodes[0]
	cmd := command(c.t, nil, slices.Concat(args, c.admin)...)
	if args[0] != "secure" {
		cmd.Args = append(cmd.Args, "--bootstrap", n.Fact("kafka"))
	}
	return runCommand(c.t, cmd, "").ok(c.t).out
}

func (c *matrixCluster) invite() {
	token := c.run("secure", "invite", "--admin", c.nodes[0].Fact("admin"))
	c.start(c.t.TempDir(), c.adminCA("--secure-token", strings.TrimSpace(token))...)
}

// newBundle generates a bundle and returns the flags that start a node with it.
func (c *matrixCluster) newBundle() []string {
	bundle := initBundle(c.t).Bundle
	c.useBundle(filepath.Dir(bundle))
	return c.adminCA("--secure-bundle", bundle)
}

func (c *matrixCluster) useBundle(dir string) {
	require.True(c.t, c.roots.AppendCertsFromPEM([]byte(readFile(c.t, dir, "ca.pem"))))
	c.admin, c.migrating, c.adminTLS = []string{"--command-config", filepath.Join(dir, "admin.properties")}, true, true
}

// withSuperUser creates a user on an unsecured node, restarts it with --super-users and adds a node.
func (c *matrixCluster) withSuperUser(flags []string) {
	dir, password := c.t.TempDir(), writeText(c.t, "secret")
	open := startNode(c.t, dir)
	open.chronik(c.t, "", "user", "create", "admin", "--password-file", password).ok(c.t)
	open.stop(c.t)
	own := c.ca.Issue(c.t, pkix.Name{CommonName: "node"}, 365*24*time.Hour)
	flags = append(flags, "--kafka-tls-cert", own.Cert, "--kafka-tls-key", own.Key)
	c.start(dir, append(slices.Clone(flags), "--super-users", "User:admin")...)
	c.start(c.t.TempDir(), append(flags, c.join(0)...)...)
	c.admin = []string{"--tls-ca", c.ca.File, "--sasl-user", "admin", "--sasl-password-file", password}
}

// tlsConfigs returns a client's TLS settings without and with a certificate. Its subject is the
// name of the super user, which must not make it that user.
func (c *matrixCluster) tlsConfigs() map[string]*tls.Config {
	cert := c.ca.Issue(c.t, pkix.Name{CommonName: "admin"}, time.Hour)
	return map[string]*tls.Config{
		"no certificate": {RootCAs: c.roots, MinVersion: tls.VersionTLS12},
		"certificate":    {RootCAs: c.roots, MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{cert.TLS}},
	}
}

// matrixCaller is one way to connect to one listener.
type matrixCaller struct {
	name, listener string
	broker         *kgo.Broker
}

// callers crosses nodes, listeners, TLS settings and SASL mechanisms.
func (c *matrixCluster) callers() (all []matrixCaller) {
	user, tlsConfigs := scram.Auth{User: "stranger", Pass: "p"}, c.tlsConfigs()
	for i, n := range c.nodes {
		for _, listener := range []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} {
			addr := cmp.Or(n.Fact("kafka."+listener), n.Fact("kafka")) // the first listener has no name in the ready line
			transports, mechanisms := map[string]*tls.Config{"no TLS": nil}, []sasl.Mechanism{nil}
			if strings.HasSuffix(listener, "SSL") {
				transports = tlsConfigs
			}
			if strings.HasPrefix(listener, "SASL") {
				mechanisms = []sasl.Mechanism{
					plain.Auth{User: "stranger", Pass: "p"}.AsMechanism(), user.AsSha256Mechanism(), user.AsSha512Mechanism(),
					oauth.Auth{Token: c.issuer.Token("admin", nil)}.AsMechanism(),
				}
			}
			for transport, config := range transports {
				for _, m := range mechanisms {
					name := fmt.Sprintf("node %d, %s, %s", i+1, listener, transport)
					opts := []kgo.Opt{kgo.DialTLSConfig(config), kgo.DisableClientMetrics()}
					if m != nil {
						name, opts = name+", "+m.Name(), append(opts, kgo.SASL(m))
					}
					all = append(all, matrixCaller{name, listener, newClient(c.t, addr, opts...).SeedBrokers()[0]})
				}
			}
		}
	}
	return all
}

// topics returns the topics that the caller's node lists.
func (c matrixCaller) topics(t *testing.T) (names []string) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), c.broker)
	if err != nil {
		t.Log(c.name, err) // The node may not have applied the user yet.
		return nil
	}
	for _, topic := range resp.Topics {
		names = append(names, *topic.Topic)
	}
	return names
}

func (c matrixCaller) requireSees(t *testing.T, topics ...string) {
	t.Helper()
	eventually(t, fmt.Sprint(c.name, " sees ", topics), func() bool {
		listed := c.topics(t)
		return !slices.ContainsFunc(topics, func(topic string) bool { return !slices.Contains(listed, topic) })
	})
}

// requireDenied sends a request for each type of resource. The handlers' own tests cover every API.
func (c matrixCaller) requireDenied(t *testing.T) {
	t.Helper()
	ctx := t.Context()
	denied := func(want *kerr.Error, code func() int16, err error) {
		t.Helper()
		require.NoError(t, err, c.name)
		require.Equal(t, want, kerr.ErrorForCode(code()), c.name)
	}
	require.Equal(t, []string{"public"}, c.topics(t), c.name)
	created, err := (&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}}}).RequestWith(ctx, c.broker)
	denied(kerr.TopicAuthorizationFailed, func() int16 { return created.Topics[0].ErrorCode }, err)
	deleted, err := (&kmsg.DeleteTopicsRequest{Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("public")}}}).RequestWith(ctx, c.broker)
	denied(kerr.TopicAuthorizationFailed, func() int16 { return deleted.Topics[0].ErrorCode }, err)
	heartbeat, err := (&kmsg.HeartbeatRequest{Group: "g", MemberID: "m"}).RequestWith(ctx, c.broker)
	denied(kerr.GroupAuthorizationFailed, func() int16 { return heartbeat.ErrorCode }, err)
	producer, err := (&kmsg.InitProducerIDRequest{TransactionalID: new("x"), TransactionTimeoutMillis: 1000, ProducerID: -1, ProducerEpoch: -1}).RequestWith(ctx, c.broker)
	denied(kerr.TransactionalIDAuthorizationFailed, func() int16 { return producer.ErrorCode }, err)
	users, err := (&kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "admin", Mechanism: int8(kadm.ScramSha512)}},
	}).RequestWith(ctx, c.broker)
	denied(kerr.ClusterAuthorizationFailed, func() int16 { return users.Results[0].ErrorCode }, err)

	listed, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.broker)
	require.NoError(t, err, c.name)
	id := listed.Topics[0].TopicID
	produced, err := (&kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 1000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: "public", TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{}}},
	}}).RequestWith(ctx, c.broker)
	denied(kerr.TopicAuthorizationFailed, func() int16 { return produced.Topics[0].Partitions[0].ErrorCode }, err)
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "public", TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	fetched, err := fetch.RequestWith(ctx, c.broker)
	denied(kerr.TopicAuthorizationFailed, func() int16 { return fetched.Topics[0].Partitions[0].ErrorCode }, err)
}

// requireAdminAPIDenies reads and changes the cluster on every node with every kind of credentials.
func (c *matrixCluster) requireAdminAPIDenies() {
	scheme, transports := "http", map[string]*tls.Config{"no TLS": nil}
	if c.adminTLS {
		scheme, transports = "https", c.tlsConfigs()
	}
	basic, bearer := "Basic "+base64.StdEncoding.EncodeToString([]byte("stranger:p")), "Bearer "+c.issuer.Token("admin", nil)
	for transport, config := range transports {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
		for _, n := range c.nodes {
			for _, authorization := range []string{"", basic, bearer} {
				want := http.StatusForbidden
				if authorization == "" && transport != "certificate" {
					want = http.StatusUnauthorized
				}
				for _, route := range []string{"GET /", "GET /metrics", "GET /api/v1/topics", "GET /debug/pprof/", "POST /api/v1/policy", "POST /api/v1/invitations"} {
					method, path, _ := strings.Cut(route, " ")
					req, err := http.NewRequestWithContext(c.t.Context(), method, scheme+"://"+n.Fact("admin")+path, strings.NewReader("{}"))
					require.NoError(c.t, err)
					req.Header.Set("Content-Type", "application/json")
					if authorization != "" {
						req.Header.Set("Authorization", authorization)
					}
					resp, err := client.Do(req)
					require.NoError(c.t, err)
					require.NoError(c.t, resp.Body.Close())
					require.Equal(c.t, want, resp.StatusCode, "%s, %s, %.6s", route, transport, authorization)
				}
			}
		}
	}
}
