package sasl_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/certs/certstest"
	"chronik/actors/serve/conn"
	"chronik/actors/serve/sasl"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

const (
	floodClients = 1000
	floodTarget  = 2 * time.Second
	// floodSpacing spreads the measured authentications over the phases of the flood.
	floodSpacing = 250 * time.Millisecond
)

// BenchmarkFirstLoginUnderFlood measures a correct first authentication, from dialing to the
// response, while 1,000 clients from the same address retry wrong PLAIN passwords over TLS. Each
// reconnects as soon as it is rejected. Measuring begins when all have sent their first password,
// so the backlog is at its longest. The benchmark fails if one authentication takes 2 s.
func BenchmarkFirstLoginUnderFlood(b *testing.B) {
	for _, c := range []struct {
		name  string
		wrong func() (user, password string)
	}{
		{"stale-password", func() (string, string) { return "alice", "stale" }},
		{"one-name", func() (string, string) { return "alice", rand.Text() }},
		{"same-name", func() (string, string) { return "bob", rand.Text() }},
		{"many-names", func() (string, string) { return rand.Text(), rand.Text() }},
	} {
		b.Run(c.name, func(b *testing.B) {
			h := open(b, 0)
			dial := h.listenTLS()
			rejected := flood(b, dial, c.wrong)
			var worst [3]time.Duration // by mechanism
			began, round := time.Now(), 0
			for b.Loop() {
				b.StopTimer()
				time.Sleep(floodSpacing)
				round++
				password := fmt.Sprint("password", round) // never cached
				h.apply(&metafsm.SetCredentials{Set: []metafsm.Credential{h.credential("bob", password, scram.SHA256), h.credential("bob", password, scram.SHA512)}})
				b.StartTimer()
				for i, m := range mechanisms("bob", password) {
					at := time.Now()
					nc, err := dial(b.Context())
					require.NoError(b, err)
					g := guest{nc, b}
					require.Nil(b, g.handshake(m.Name()))
					require.Zero(b, g.prove(m).ErrorCode)
					worst[i] = max(worst[i], time.Since(at))
					nc.Close()
				}
			}
			plain, others := worst[0], max(worst[1], worst[2])
			b.ReportMetric(float64(plain.Milliseconds()), "max-plain-ms")
			b.ReportMetric(float64(others.Milliseconds()), "max-scram-ms")
			b.ReportMetric(float64(rejected.Load())/time.Since(began).Seconds(), "rejected/s")
			require.Less(b, max(plain, others), floodTarget)
		})
	}
}

// listenTLS serves the same users on a TLS listener with default settings, and returns its dialer.
func (h *house) listenTLS() func(context.Context) (net.Conn, error) {
	ca := certstest.New(h.t)
	pair := ca.Issue(h.t, pkix.Name{CommonName: "node"}, time.Hour)
	cert, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	require.NoError(h.t, err)
	gate := sasl.New(sasl.Options{Next: answered{h}, Image: h.machine.Image, Mechanisms: sasl.Mechanisms()})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(h.t, err)
	opts := conn.Options{Login: true, TLS: &conn.TLS{Config: &tls.Config{Certificates: []tls.Certificate{cert}}}}
	s := conn.NewServer(opts, ln, gate, conn.NewBudget(1<<20, 2000), conn.NewMetrics(prometheus.NewRegistry()))
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	h.t.Cleanup(func() {
		s.Stop()
		require.NoError(h.t, <-served)
		require.NoError(h.t, s.Wait(context.Background()))
	})
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: ca.Pool()}}
	return func(ctx context.Context) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", ln.Addr().String()) }
}

// flood starts the clients with wrong passwords, which run until the benchmark ends. It returns
// the count of their rejections once each has sent its first password.
func flood(b *testing.B, dial func(context.Context) (net.Conn, error), wrong func() (user, password string)) *atomic.Int64 {
	var rejected atomic.Int64
	var started, running sync.WaitGroup
	ctx, format := b.Context(), kmsg.NewRequestFormatter()
	b.Cleanup(running.Wait)
	attempt := func(sent func()) {
		defer sent()
		nc, err := dial(ctx)
		if err != nil {
			return
		}
		defer nc.Close()
		defer context.AfterFunc(ctx, func() { nc.Close() })()
		g := guest{nc, b}
		g.Write(format.AppendRequest(nil, handshake(1, sasl.Plain), 1))
		g.frame()
		user, password := wrong()
		g.Write(format.AppendRequest(nil, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00" + user + "\x00" + password)}, 2))
		sent()
		if _, err := g.frame(); err == nil {
			rejected.Add(1)
		}
	}
	started.Add(floodClients)
	for range floodClients {
		running.Go(func() {
			for sent := sync.OnceFunc(started.Done); ctx.Err() == nil; {
				attempt(sent)
			}
		})
	}
	started.Wait()
	return &rejected
}
