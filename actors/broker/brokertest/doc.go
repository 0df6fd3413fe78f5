// Package brokertest runs nodes and clusters inside a test process. It is the only harness for
// in-process nodes; tests of the chronik binary use package internal/process.
//
//	func TestRecordsSurviveARestart(t *testing.T) {
//		tier.Integration(t)
//		t.Parallel()
//		ctx := brokertest.Context(t)
//		c := brokertest.StartCluster(t, 3)
//		brokertest.MustCreateTopic(ctx, t, c.Client(), 3, 3, "t")
//		acked := brokertest.ProduceRecords(ctx, t, c.Seeds(), 100)
//		c.Restart(0)
//		brokertest.ReadAll(ctx, t, c.Seeds(), acked)
//	}
//
// The package provides:
//   - Single nodes: [Start], [Stop], [Crash], and [Config] with its options.
//   - Clusters: [StartCluster], or [NewCluster] if the nodes start at different times.
//   - Kafka clients: [Client], [CreateTopic], [ProduceRecords], [ReadAll].
//   - Raw Kafka requests, without retries or routing: [Dial], [Request].
//   - The admin API: [HTTP], [Status], [Metric], [ApplyChange], [InjectFault].
//   - Waits: [Eventually] and the functions named Await.
//   - State that no API exposes: [Inspect].
//
// Nodes listen on free loopback ports, and are stopped when the test ends. Helpers that take a
// [testing.TB] fail the test on error, and their waits are limited by tier.Timeout.
package brokertest
