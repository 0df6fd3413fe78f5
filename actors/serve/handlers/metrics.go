package handlers

import "github.com/prometheus/client_golang/prometheus"

type metrics struct {
	requests *prometheus.CounterVec
	failed   *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	errors   *prometheus.CounterVec
	produced prometheus.Counter
	produceB prometheus.Counter
	fetchedB prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "requests_total", Help: "Requests received, by API.",
		}, []string{"api"}),
		failed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "failed_requests_total",
			Help: "Requests that failed through a fault of the cluster, not the client, by API.",
		}, []string{"api"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "request_seconds",
			Help:    "Time from the last byte of a request to the last byte of its response, by API. Includes the time that Fetch waits for data, and JoinGroup and SyncGroup for members.",
			Buckets: []float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10},
		}, []string{"api"}),
		errors: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "errors_total", Help: "Errors returned to clients, by Kafka error. One response may contain several.",
		}, []string{"error"}),
		produced: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "produced_records_total", Help: "Records acknowledged to producers.",
		}),
		produceB: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "produced_bytes_total", Help: "Record batch bytes acknowledged to producers.",
		}),
		fetchedB: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "kafka", Name: "fetched_bytes_total", Help: "Record batch bytes sent to consumers.",
		}),
	}
	reg.MustRegister(m.requests, m.failed, m.seconds, m.errors, m.produced, m.produceB, m.fetchedB)
	return m
}
