package status

import (
	"strconv"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// seriesTopics limits the topic metrics to the busiest topics.
	seriesTopics = 1000
	// seriesLags limits the lag metrics to the group-topic pairs with the largest lag.
	seriesLags = 1000
)

// loadMetrics exports traffic by topic and lag by group.
type loadMetrics struct {
	x                                        *Monitor
	recordsIn, bytesIn, recordsOut, bytesOut *prometheus.Desc
	size, lag, lagSeconds, leftOut           *prometheus.Desc
}

func newLoadMetrics(x *Monitor) *loadMetrics {
	topic := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("chronik_topic_"+name, help, []string{"topic"}, nil)
	}
	group := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("chronik_group_"+name, help, []string{"group", "topic"}, nil)
	}
	return &loadMetrics{
		x:          x,
		recordsIn:  topic("produced_records_total", "Records of a topic acknowledged to producers by this node."),
		bytesIn:    topic("produced_bytes_total", "Record batch bytes of a topic acknowledged to producers by this node."),
		recordsOut: topic("fetched_records_total", "Records of a topic sent to consumers by this node."),
		bytesOut:   topic("fetched_bytes_total", "Record batch bytes of a topic sent to consumers by this node."),
		size:       topic("size_bytes", "Record batch bytes in the partitions of a topic that this node leads, counting one replica."),
		lag:        group("lag_records", "Records of a topic that a consumer group has not read yet. Reported by the group's coordinator."),
		lagSeconds: group("lag_seconds", "Age of the oldest record of a topic that a consumer group has not read yet; 0 if it has no lag."),
		leftOut: prometheus.NewDesc("chronik_metrics_left_out", "Topics and group-topic pairs omitted from this node's metrics. "+
			"Only the 1000 busiest topics and the 1000 largest lags are exported.", []string{"kind"}, nil),
	}
}

// Describe implements prometheus.Collector.
func (m *loadMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.recordsIn, m.bytesIn, m.recordsOut, m.bytesOut, m.size, m.lag, m.lagSeconds, m.leftOut} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *loadMetrics) Collect(ch chan<- prometheus.Metric) {
	now := m.x.Load()
	topics, fewerTopics := most(now.Topics, seriesTopics, busier)
	for i := range topics {
		t := &topics[i]
		for d, n := range map[*prometheus.Desc]int64{m.recordsIn: t.RecordsIn, m.bytesIn: t.BytesIn, m.recordsOut: t.RecordsOut, m.bytesOut: t.BytesOut} {
			ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), t.Topic)
		}
		ch <- prometheus.MustNewConstMetric(m.size, prometheus.GaugeValue, float64(t.Bytes), t.Topic)
	}
	lags, fewerLags := most(now.Groups, seriesLags, further)
	seen := make(map[string]bool) // two names may give one label, and a duplicate fails the scrape
	for i := range lags {
		l := &lags[i]
		name := labelText(l.Group)
		key := name + "\x00" + l.Topic
		if seen[key] {
			continue
		}
		seen[key] = true
		ch <- prometheus.MustNewConstMetric(m.lag, prometheus.GaugeValue, float64(l.Lag), name, l.Topic)
		if l.LagSeconds != nil {
			ch <- prometheus.MustNewConstMetric(m.lagSeconds, prometheus.GaugeValue, *l.LagSeconds, name, l.Topic)
		}
	}
	ch <- prometheus.MustNewConstMetric(m.leftOut, prometheus.GaugeValue, float64(fewerTopics), "topics")
	ch <- prometheus.MustNewConstMetric(m.leftOut, prometheus.GaugeValue, float64(fewerLags), "groups")
}

// labelText converts a client-chosen name to a label value, which must be valid UTF-8.
func labelText(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	return strconv.Quote(name)
}
