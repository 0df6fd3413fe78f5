package broker

import (
	"math"
	"strconv"
	"strings"
	"time"

	"chronik/actors/serve/conn"
)

// brokerConfigs returns the node's settings under Kafka's names, for DescribeConfigs.
func (b *Broker) brokerConfigs() map[string]string {
	var listeners, advertised []string
	for _, l := range b.addrs.Listeners {
		listeners = append(listeners, l.Name+"://"+l.Addr)
		advertised = append(advertised, l.Name+"://"+l.Advertise)
	}
	groups := groupConfig(&b.cfg)
	groups.EnsureDefaults()
	out := map[string]string{
		"advertised.listeners":             strings.Join(advertised, ","),
		"auto.create.topics.enable":        strconv.FormatBool(!b.cfg.NoAutoCreateTopics),
		"broker.id":                        number(b.node.ID()),
		"broker.rack":                      b.cfg.Rack,
		"connections.max.idle.ms":          millis(conn.IdleTimeout),
		"fetch.max.bytes":                  number(fetchBytesMax),
		"group.initial.rebalance.delay.ms": millis(groups.InitialRebalanceDelay),
		"group.max.session.timeout.ms":     millis(groups.MaxSessionTimeout),
		"group.max.size":                   number(min(groups.MaxGroupSize, math.MaxInt32)),
		"group.min.session.timeout.ms":     millis(groups.MinSessionTimeout),
		"listeners":                        strings.Join(listeners, ","),
		"log.dirs":                         b.dataDir(),
		"max.connections":                  number(len(b.cfg.Listeners) * connsMax(maxOpenFiles(), b.cfg.MemoryBytes, len(b.cfg.Listeners))),
		"node.id":                          number(b.node.ID()),
		"num.partitions":                   number(b.cfg.DefaultPartitions),
		"offset.metadata.max.bytes":        number(groups.MaxMetadataBytes),
		"offsets.retention.minutes":        number(int64(groups.OffsetsRetention / time.Minute)),
		"offsets.topic.num.partitions":     number(b.cfg.OffsetsPartitions),
		"queued.max.request.bytes":         number(b.cfg.RequestBytes),
		"replica.selector.class":           b.cfg.ReplicaSelector,
		"socket.request.max.bytes":         number(b.requestBytesMax()),
	}
	b.addSASLConfigs(out)
	c := &b.cfg.Consumer
	for name, d := range map[string]time.Duration{
		"session.timeout": c.SessionTimeout, "min.session.timeout": c.MinSessionTimeout, "max.session.timeout": c.MaxSessionTimeout,
		"heartbeat.interval": c.HeartbeatInterval, "min.heartbeat.interval": c.MinHeartbeatInterval, "max.heartbeat.interval": c.MaxHeartbeatInterval,
		"assignment.interval": max(c.AssignmentInterval, 0), "regex.refresh.interval": c.RegexRefresh,
	} {
		out["group.consumer."+name+".ms"] = millis(d)
	}
	for name, d := range map[string]time.Duration{
		"log.cleaner.backoff.ms":          b.cfg.CleanerInterval,
		"log.retention.check.interval.ms": b.cfg.RetentionInterval,
		"producer.id.expiration.ms":       b.cfg.ProducerExpiration,
	} {
		if d != 0 { // otherwise the component's default applies
			out[name] = millis(d)
		}
	}
	return out
}

// kafkaRequestMax is Kafka's default socket.request.max.bytes.
const kafkaRequestMax = 100 << 20

// requestBytesMax returns the maximum size of a request.
func (b *Broker) requestBytesMax() int64 { return min(kafkaRequestMax, b.cfg.RequestBytes) }

func number[T int | int32 | int64](n T) string { return strconv.FormatInt(int64(n), 10) }

func millis(d time.Duration) string { return number(d.Milliseconds()) }
