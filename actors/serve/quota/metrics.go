package quota

import (
	"github.com/prometheus/client_golang/prometheus"

	"chronik/cluster/quota"
)

const (
	// seriesMax bounds the pairs of entity and key that have their own series.
	seriesMax = 200
	// otherEntities is the label of the rest.
	otherEntities = "other"
)

// metrics are labeled by the entity that has the quota, which operators choose, and never by what
// clients send. Manager.mu guards them.
type metrics struct {
	bytes, throttled, rejected *prometheus.CounterVec
	series                     map[seriesKey]*series
}

type seriesKey struct {
	entity quota.Entity // empty for otherEntities
	key    quota.Key
}

type series struct{ bytes, throttled, rejected prometheus.Counter }

func newMetrics(reg prometheus.Registerer, buckets func() int) *metrics {
	m := &metrics{
		series: make(map[seriesKey]*series),
		bytes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "quota", Name: "bytes_total", Help: "Bytes charged to byte rate quotas, by quota and entity.",
		}, []string{"quota", "entity"}),
		throttled: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "quota", Name: "throttled_seconds_total", Help: "Time for which connections were muted or held, by quota and entity.",
		}, []string{"quota", "entity"}),
		rejected: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: "chronik", Subsystem: "quota", Name: "rejected_total", Help: "Requests, topic changes and connections rejected for exceeding a quota, by quota and entity.",
		}, []string{"quota", "entity"}),
	}
	reg.MustRegister(m.bytes, m.throttled, m.rejected, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "chronik", Subsystem: "quota", Name: "buckets", Help: "Quota budgets in memory. From 100,000, new clients of a default entity share one.",
	}, func() float64 { return float64(buckets()) }))
	return m
}

// of returns the series of an entity's quota.
func (m *metrics) of(entity quota.Entity, key quota.Key) *series {
	id := seriesKey{entity, key}
	if m.series[id] == nil && len(m.series) >= seriesMax {
		id.entity = quota.Entity{}
	}
	s := m.series[id]
	if s == nil {
		labels := id.labels()
		s = &series{throttled: m.throttled.WithLabelValues(labels...), rejected: m.rejected.WithLabelValues(labels...)}
		if key <= quota.ConsumerByteRate {
			s.bytes = m.bytes.WithLabelValues(labels...)
		}
		m.series[id] = s
	}
	return s
}

func (id seriesKey) labels() []string {
	if id.entity == (quota.Entity{}) {
		return []string{id.key.String(), otherEntities}
	}
	return []string{id.key.String(), id.entity.String()}
}

// forget removes the series of deleted quotas.
func (m *metrics) forget(index *quota.Index) {
	for id := range m.series {
		if e := index.Get(id.entity); id.entity != (quota.Entity{}) && (e == nil || e.Limits[id.key] == 0) {
			delete(m.series, id)
			for _, vec := range []*prometheus.CounterVec{m.bytes, m.throttled, m.rejected} {
				vec.DeleteLabelValues(id.labels()...)
			}
		}
	}
}
