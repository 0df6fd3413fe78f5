package topicconfig

import (
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"
)

// Optional is a value that may be unset.
type Optional[T any] struct {
	Value T
	IsSet bool
}

// Or returns the value, or otherwise if it is unset.
func (o Optional[T]) Or(otherwise T) T {
	if o.IsSet {
		return o.Value
	}
	return otherwise
}

// Dynamic holds the values of the dynamic broker keys, except the defaults of topic keys (see
// [Inherited]). Where a value is unset, the node's own setting applies.
type Dynamic struct {
	AutoCreateTopics Optional[bool]
	Partitions       Optional[int32]
	Factor           Optional[int16]

	CleanerBackoff, RetentionCheck, ProducerExpiration Optional[time.Duration]
	TxnMaxTimeout, TxnCleanup, TxnIDExpiration         Optional[time.Duration]
	LeaderRate, FollowerRate                           Optional[int64]

	// Group holds the defaults of the group keys.
	Group        Group
	MaxGroupSize Optional[int32]
	Assignors    Optional[[]string]
	Migration    Optional[string]
}

// With returns d with the stored values applied that this version understands.
func (d Dynamic) With(stored iter.Seq2[string, string]) Dynamic {
	for name, value := range stored {
		if k, _ := LookupBroker(name); k.set != nil {
			_ = k.set(&d, value) // A value from a newer version must not stop this one from serving.
		}
	}
	return d
}

// Names of broker keys that other packages use.
const (
	TransactionMaxTimeout     = "transaction.max.timeout.ms"
	TransactionCleanup        = "transaction.remove.expired.transaction.cleanup.interval.ms"
	TransactionalIDExpiration = "transactional.id.expiration.ms"
	DefaultCleanupPolicy      = "log.cleanup.policy"
	DefaultFactor             = "default.replication.factor"
)

// unlimitedRate is the largest number of Kafka's LONG.
const unlimitedRate = "9223372036854775807"

// minPassInterval is the shortest pause between two passes over all partitions, in milliseconds.
const minPassInterval = 10

// dynamicKeys are the broker keys that can change at run time and are not defaults of a topic key.
var dynamicKeys = []BrokerKey{
	{
		Name: "auto.create.topics.enable", Type: Boolean, Default: "true", Scope: ClusterWide,
		Doc: "Whether a Metadata request for an unknown topic creates the topic.",
		set: into(func(d *Dynamic) *Optional[bool] { return &d.AutoCreateTopics }, parseBool),
	},
	{
		Name: DefaultFactor, Type: Short, Default: "-1", Scope: ClusterWide,
		Doc: "The replication factor of topics created without one; -1 follows the number of nodes, up to three.",
		set: into(func(d *Dynamic) *Optional[int16] { return &d.Factor }, number[int16](-1, math.MaxInt16)),
	},
	{
		Name: FollowerRate, Type: Long, Default: unlimitedRate, Scope: PerBroker,
		Doc: "The maximum rate, in bytes per second, of partition moves to this broker. Applies to the replicas listed in " + FollowerThrottled + ".",
		set: into(func(d *Dynamic) *Optional[int64] { return &d.FollowerRate }, number[int64](0, math.MaxInt64)),
	},
	{
		Name: "group.consumer.assignors", Type: List, Default: strings.Join(assignors, ","), Scope: ClusterWide,
		Doc: "The assignors that groups of the consumer protocol may use. The first is the default.",
		set: into(func(d *Dynamic) *Optional[[]string] { return &d.Assignors }, parseAssignors),
	},
	{
		Name: "group.consumer.max.size", Type: Int, Default: "2147483647", Scope: ClusterWide,
		Doc: "The maximum number of members in a group of the consumer protocol. Present members stay if it is lowered.",
		set: into(func(d *Dynamic) *Optional[int32] { return &d.MaxGroupSize }, number[int32](1, maxInt)),
	},
	{
		Name: "group.consumer.migration.policy", Type: String, Default: "bidirectional", Scope: ClusterWide,
		Doc: "How a group with members may change its protocol: \"upgrade\" (classic to consumer), \"downgrade\", \"bidirectional\" or \"disabled\".",
		set: into(func(d *Dynamic) *Optional[string] { return &d.Migration }, parseMigration),
	},
	{
		Name: LeaderRate, Type: Long, Default: unlimitedRate, Scope: PerBroker,
		Doc: "The maximum rate, in bytes per second, of partition moves away from this broker. Applies to the replicas listed in " + LeaderThrottled + ". Snapshots for lagging replicas are limited by chronik start --snapshot-bytes-per-second.",
		set: into(func(d *Dynamic) *Optional[int64] { return &d.LeaderRate }, number[int64](0, math.MaxInt64)),
	},
	{
		Name: "log.cleaner.backoff.ms", Type: Long, Default: "15000", Scope: PerBroker,
		Doc: "The interval between log compaction passes. Values below 10 ms act as 10 ms.",
		set: into(func(d *Dynamic) *Optional[time.Duration] { return &d.CleanerBackoff }, passInterval(0)),
	},
	{
		Name: "log.retention.check.interval.ms", Type: Long, Default: "30000", Scope: PerBroker,
		Doc: "The interval between checks for segments that retention can delete. Values below 10 ms act as 10 ms.",
		set: into(func(d *Dynamic) *Optional[time.Duration] { return &d.RetentionCheck }, passInterval(1)),
	},
	{
		Name: "num.partitions", Type: Int, Default: "1", Scope: ClusterWide,
		Doc: "The number of partitions of topics created without a partition count.",
		set: into(func(d *Dynamic) *Optional[int32] { return &d.Partitions }, number[int32](1, maxInt)),
	},
	{
		Name: "producer.id.expiration.ms", Type: Int, Default: "86400000", Scope: PerBroker,
		Doc: "How long a partition retains the state of an idempotent producer that has stopped writing. The value of the partition's leader applies.",
		set: into(func(d *Dynamic) *Optional[time.Duration] { return &d.ProducerExpiration }, millis(1)),
	},
	{
		Name: TransactionMaxTimeout, Type: Int, Default: "900000", Scope: PerBroker,
		Doc: "The maximum transaction timeout that a producer may request, for the transactional IDs that this broker coordinates.",
		set: into(func(d *Dynamic) *Optional[time.Duration] { return &d.TxnMaxTimeout }, millis(1)),
	},
	{
		Name: TransactionCleanup, Type: Int, Default: "3600000", Scope: PerBroker,
		Doc: "The interval between checks for expired transactional IDs. Values below 10 s act as 10 s.",
		set: into(func(d *Dynamic) *Optional[time.Duration] { return &d.TxnCleanup }, millis(1)),
	},
	{
		Name: TransactionalIDExpiration, Type: Int, Default: "604800000", Scope: PerBroker,
		Doc: "How long an unused transactional ID is retained, for the IDs that this broker coordinates.",
		set: into(func(d *Dynamic) *Optional[time.Duration] { return &d.TxnIDExpiration }, millis(1)),
	},
}

// into returns a setter that parses a value and stores it in a field of S.
func into[S, T any](field func(*S) *Optional[T], parse func(string) (T, error)) func(*S, string) error {
	return func(s *S, value string) error {
		v, err := parse(value)
		if err == nil {
			*field(s) = Optional[T]{v, true}
		}
		return err
	}
}

func number[T int16 | int32 | int64](low, high T) func(string) (T, error) {
	return func(value string) (T, error) {
		n, err := parseInt(value, int64(low), int64(high))
		return T(n), err
	}
}

// millis parses milliseconds of type INT.
func millis(low int64) func(string) (time.Duration, error) {
	return func(value string) (time.Duration, error) {
		n, err := parseInt(value, low, maxInt)
		return time.Duration(n) * time.Millisecond, err
	}
}

// passInterval parses milliseconds of type LONG. It caps them at a year, so that timers cannot overflow.
func passInterval(low int64) func(string) (time.Duration, error) {
	const year = 365 * 24 * 3600 * 1000
	return func(value string) (time.Duration, error) {
		n, err := parseInt(value, low, math.MaxInt64)
		return time.Duration(min(max(n, minPassInterval), year)) * time.Millisecond, err
	}
}

var (
	assignors  = []string{"uniform", "range"}
	migrations = []string{"bidirectional", "upgrade", "downgrade", "disabled"}
)

func parseAssignors(value string) ([]string, error) {
	list := splitList(value)
	for at, name := range list {
		if !slices.Contains(assignors, name) || slices.Contains(list[:at], name) {
			return nil, fmt.Errorf("%q must be one of %s, and be listed once", name, strings.Join(assignors, ", "))
		}
	}
	if len(list) == 0 {
		return nil, errors.New("the list must not be empty")
	}
	return list, nil
}

func parseMigration(value string) (string, error) {
	name := strings.ToLower(strings.TrimSpace(value))
	if !slices.Contains(migrations, name) {
		return "", fmt.Errorf("%q must be one of %s", value, strings.Join(migrations, ", "))
	}
	return name, nil
}
