package scenario

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"chronik/protocol/text"
)

// Scenario describes a chaos run.
type Scenario struct {
	// Name consists of lower case words joined by dashes.
	Name string `yaml:"name" json:"name"`
	// Breaks describes the faults and what must hold.
	Breaks string `yaml:"breaks" json:"breaks"`
	// Nodes of the cluster. Default 3.
	Nodes int `yaml:"nodes" json:"nodes"`
	// Flags are additional flags of 'chronik start'.
	Flags []string `yaml:"flags" json:"flags,omitempty"`
	// Locked starts a secured cluster: TLS, authentication and ACLs.
	Locked bool `yaml:"locked" json:"locked,omitempty"`
	// Duration is how long faults are injected. Default 20 s.
	Duration Duration `yaml:"duration" json:"duration"`
	// Topics maps topic names to partition counts. Default: orders with 6.
	Topics map[string]int32 `yaml:"topics" json:"topics"`
	Load   Load             `yaml:"load" json:"load"`
	Faults []Fault          `yaml:"faults" json:"faults"`
	Limits Limits           `yaml:"limits" json:"limits"`
}

// Load describes the clients.
type Load struct {
	// Producers are idempotent and retry. Default 4.
	Producers *int `yaml:"producers" json:"producers,omitempty"`
	// Synchronous producers are idempotent and wait for each record's acknowledgement. Default 2.
	Synchronous *int `yaml:"synchronous" json:"synchronous,omitempty"`
	// Plain producers are not idempotent and retry: at least once. Default 1.
	Plain *int `yaml:"plain" json:"plain,omitempty"`
	// Once producers are not idempotent and never retry: at most once. Default 1.
	Once *int `yaml:"once" json:"once,omitempty"`
	// Rate is the records per second of each producer that does not wait for acknowledgements.
	// Default 400.
	Rate int `yaml:"rate" json:"rate"`
	// RecordBytes is the mean size of a record. Default 200.
	RecordBytes int `yaml:"record-bytes" json:"record_bytes"`
	// Consumers are the members of a group. Default 2.
	Consumers *int `yaml:"consumers" json:"consumers,omitempty"`
	// Protocol is the members' group protocol: classic, consumer (KIP-848), or mixed, in which they
	// alternate. Below feature level 5, all use classic. Default classic.
	Protocol string `yaml:"protocol" json:"protocol,omitempty"`
	// Churn is the mean time after which a group member leaves and another joins. Default: never.
	Churn Duration `yaml:"churn" json:"churn,omitempty"`
	// Transactions is the number of transactional producers, and also of clients that copy the
	// committed records exactly once. Default: none. It requires feature level 2.
	Transactions int `yaml:"transactions" json:"transactions,omitempty"`
	// Keyed is the number of topics whose configuration is drawn from the seed: compaction,
	// timestamps and segment sizes. Clients overwrite and delete their keys, inside and outside of
	// transactions, and trim them. Every replica is compared with a model. Default: none.
	Keyed int `yaml:"keyed" json:"keyed,omitempty"`
	// Admin adds clients that constantly create, describe and delete topics. If the run starts the
	// cluster, they also change cluster defaults, group configurations and quotas.
	Admin bool `yaml:"admin" json:"admin,omitempty"`
	// Patient keeps the clients' default retry backoff. Otherwise they retry quickly, so that gaps
	// measure the cluster rather than the backoff.
	Patient bool `yaml:"patient" json:"patient,omitempty"`
}

// The values of [Load.Protocol].
const (
	Classic  = "classic"
	Consumer = "consumer"
	Mixed    = "mixed"
)

// Limits are the conditions that a run checks in addition to data integrity.
type Limits struct {
	// Unavailable is the longest time that a partition may be unwritable. Default 30 s.
	Unavailable Duration `yaml:"unavailable" json:"unavailable"`
	// Resume is the longest time after the last fault until all partitions accept writes. Default:
	// Recover.
	Resume Duration `yaml:"resume" json:"resume"`
	// Recover is the longest time after the last fault until the cluster has fully recovered. It
	// also limits how long a node may take to recover lost data. Default 60 s.
	Recover Duration `yaml:"recover" json:"recover"`
	// Stable is the longest time for which a transaction may hold back read_committed consumers
	// after the last fault. Default 15 s.
	Stable Duration `yaml:"stable" json:"stable"`
	// Sound requires that 'chronik doctor check' has no findings after recovery.
	Sound bool `yaml:"sound" json:"sound,omitempty"`
	// Even requires that leaders and bytes are balanced across the nodes after recovery.
	Even bool `yaml:"even" json:"even,omitempty"`
	// Unrefused requires that no retrying producer gets an error for a record.
	Unrefused bool `yaml:"unrefused" json:"unrefused,omitempty"`
	// Down is how many nodes may be dead, paused or cut off at a time. Default: a minority.
	Down *int `yaml:"down" json:"down,omitempty"`
	// MinRecords is how many records must be acknowledged for the run to count.
	// Default 100.
	MinRecords int `yaml:"min-records" json:"min_records"`
}

// Fault describes a series of events in the schedule.
type Fault struct {
	// Fault is one of the node faults below, or one that 'chronik chaos inject' knows, with a target.
	Fault string `yaml:"fault" json:"fault"`
	// Node selects the node: any, leader (of a partition), follower, controller, all, or an index.
	// Indexes count from 0 in the order in which the run starts the nodes, or of --admin; they are
	// not node IDs. Default any.
	Node string `yaml:"node" json:"node,omitempty"`
	// Target of an injected fault.
	Target string `yaml:"target" json:"target,omitempty"`
	// First is the mean time of the first event. Default: Every.
	First Duration `yaml:"first" json:"first,omitempty"`
	// Every is the mean time between two events. Default: only one.
	Every Duration `yaml:"every" json:"every,omitempty"`
	// Times bounds the events. Default: as many as fit.
	Times int `yaml:"times" json:"times,omitempty"`
	// For is how long each lasts. Default 1 to 3 s.
	For Range `yaml:"for" json:"for"`
	// Outlived extends each event until all partitions have been written to again, so the remaining
	// nodes must take over.
	Outlived bool `yaml:"outlived" json:"outlived,omitempty"`

	// As in 'chronik chaos inject'; delay and probability are also those of a far node.
	Delay       Duration `yaml:"delay" json:"delay,omitempty"`
	Probability float64  `yaml:"probability" json:"probability,omitempty"`
	Count       uint64   `yaml:"count" json:"count,omitempty"`
	Direction   string   `yaml:"direction" json:"direction,omitempty"`
	Class       string   `yaml:"class" json:"class,omitempty"`
	Percent     int      `yaml:"percent" json:"percent,omitempty"`
	By          Duration `yaml:"by" json:"by,omitempty"`
}

// The faults that a run executes itself. Faults with a target are injected through the admin API.
const (
	Kill     = "kill"     // SIGKILL; restarted when the event ends
	Pause    = "pause"    // SIGSTOP, and SIGCONT
	Stop     = "stop"     // SIGTERM; restarted when the event ends
	Join     = "join"     // a new node joins and stays
	Transfer = "transfer" // the leadership of one shard is transferred

	Drain     = "drain"     // the node is drained, and undrained when the event ends
	Replace   = "replace"   // the node is drained; when the event ends it is removed and a new node joins at its addresses
	Rebalance = "rebalance" // leaders, replicas and bytes are spread evenly
	Move      = "move"      // a partition is reassigned, or its move is canceled
	Retire    = "retire"    // the node is drained, stopped and removed

	ExchangeKeys = "exchange-keys" // the next step of rotating certificates and gossip keys

	// The node is killed and restarts with data missing. It counts as down until it has recovered.
	LoseLog  = "lose-log"  // the WAL directory is empty or missing, or only the identity file is left
	LoseDisk = "lose-disk" // the data directory is empty
	SetBack  = "set-back"  // the data directory is a copy from an earlier stop

	Corrupt = "corrupt" // a byte of a sealed segment is flipped; --scrub-interval decides when the node notices
	Backup  = "backup"  // the keyed and transactional topics are backed up, restored and checked

	// An orchestrator stops one node after the other, each for the fault's time, and takes the next
	// as soon as all return 200 at /ready. No other fault takes a node down meanwhile.
	RollRestart = "roll-restart" // each node returns with its data
	RollDisks   = "roll-disks"   // each node returns with an empty disk
	RollNodes   = "roll-nodes"   // each node returns with an empty disk and new peer addresses

	// Network faults run each node in its own network namespace. Clients can still reach a node
	// that its peers cannot.
	Isolate = "isolate" // packets between the node and its peers are dropped
	Mute    = "mute"    // packets from the node to its peers are dropped
	Deafen  = "deafen"  // packets from its peers to the node are dropped
	Part    = "part"    // packets between the node and one peer are dropped
	Far     = "far"     // packets from the node, also to clients, are delayed and sometimes dropped
)

// networkFaults need network namespaces.
var networkFaults = []string{Isolate, Mute, Deafen, Part, Far}

// nodeFaults are those without a target.
var nodeFaults = append([]string{
	Kill, Pause, Stop, Join, Transfer, Drain, Replace, Rebalance, Move, Retire, ExchangeKeys, LoseLog, LoseDisk, SetBack,
	Corrupt, Backup, RollRestart, RollDisks, RollNodes,
}, networkFaults...)

// Network reports whether the scenario needs network namespaces.
func (s *Scenario) Network() bool {
	return slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.OfNetwork() })
}

// OfNetwork reports whether the fault drops or delays packets between nodes.
func (f *Fault) OfNetwork() bool { return !f.Injected() && slices.Contains(networkFaults, f.Fault) }

// Forgets reports whether the node restarts with data missing. The other nodes must stay up until
// it has replicated that data.
func (f *Fault) Forgets() bool {
	return !f.Injected() && slices.Contains([]string{LoseLog, LoseDisk, SetBack}, f.Fault)
}

// Rolls reports whether the fault is a rollout over all nodes.
func (f *Fault) Rolls() bool {
	return !f.Injected() && slices.Contains([]string{RollRestart, RollDisks, RollNodes}, f.Fault)
}

// Injected reports whether the fault is injected through a node's admin API.
func (f *Fault) Injected() bool { return f.Target != "" }

// Disables reports whether the fault takes a node out of the cluster while it lasts.
func (f *Fault) Disables() bool {
	switch {
	case !f.Injected():
		return slices.Contains([]string{Kill, Pause, Stop, Replace, Isolate, Mute, Deafen, Part}, f.Fault)
	case strings.HasPrefix(f.Target, "process"):
		return f.Fault == "kill" || f.Fault == "pause"
	case strings.HasPrefix(f.Target, "disk"):
		return f.Ends()
	case strings.HasPrefix(f.Target, "link"):
		return f.Fault == "cut"
	}
	return false
}

// Ends reports whether the fault may make the node exit.
func (f *Fault) Ends() bool {
	return f.Injected() && (f.Fault == "error" || f.Fault == "fsync-error" || f.Fault == "torn-write" || strings.HasPrefix(f.Target, "process") && f.Fault == "kill")
}

// Duration is a time.Duration that YAML and JSON hold as text.
type Duration time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(b []byte) error {
	v, err := text.Duration(string(b))
	*d = Duration(v)
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// Range is a range of durations, such as 1s..3s.
type Range struct{ Min, Max time.Duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Range) UnmarshalText(b []byte) error {
	low, high, both := strings.Cut(string(b), "..")
	if !both {
		high = low
	}
	var err, err2 error
	r.Min, err = text.Duration(low)
	r.Max, err2 = text.Duration(high)
	if err = errors.Join(err, err2); err == nil && (r.Min < 0 || r.Max < r.Min) {
		err = fmt.Errorf("%q is not a valid range; expected MIN..MAX with 0 <= MIN <= MAX", b)
	}
	return err
}

// MarshalText implements encoding.TextMarshaler.
func (r Range) MarshalText() ([]byte, error) {
	if r.Min == r.Max {
		return []byte(r.Min.String()), nil
	}
	return []byte(r.Min.String() + ".." + r.Max.String()), nil
}

// Parse reads a scenario, fills in the defaults and validates it. Errors name the line and the key.
func Parse(raw []byte) (*Scenario, error) {
	raw, err := text.Decode(raw)
	if err != nil {
		return nil, fmt.Errorf("scenario: %w", err)
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(raw, &doc); err != nil {
		return nil, fmt.Errorf("scenario: %w", err)
	}
	if len(doc.Content) == 0 {
		return nil, errors.New("scenario: the file is empty")
	}
	s, root := new(Scenario), doc.Content[0]
	d := yaml.NewDecoder(bytes.NewReader(raw))
	d.KnownFields(true)
	if err := d.Decode(s); err != nil {
		return nil, fmt.Errorf("scenario: %w", cmp.Or(explain(root, reflect.TypeFor[Scenario](), ""), err))
	}
	if err := d.Decode(new(Scenario)); !errors.Is(err, io.EOF) {
		return nil, errors.New("scenario: the file has more than one YAML document; use one file per scenario")
	}
	s.fill()
	if err := s.check(); err != nil {
		return nil, fmt.Errorf("%s: %w", strings.TrimSpace("scenario "+s.Name), withLine(root, err))
	}
	return s, nil
}

func orDefault(p **int, n int) {
	if *p == nil {
		*p = &n
	}
}

func (s *Scenario) fill() {
	s.Nodes = cmp.Or(s.Nodes, 3)
	s.Duration = cmp.Or(s.Duration, Duration(20*time.Second))
	if len(s.Topics) == 0 {
		s.Topics = map[string]int32{"orders": 6}
	}
	l := &s.Load
	orDefault(&l.Producers, 4)
	orDefault(&l.Synchronous, 2)
	orDefault(&l.Plain, 1)
	orDefault(&l.Once, 1)
	orDefault(&l.Consumers, 2)
	orDefault(&s.Limits.Down, (s.Nodes-1)/2)
	l.Rate = cmp.Or(l.Rate, 400)
	l.RecordBytes = cmp.Or(l.RecordBytes, 200)
	s.Limits.Unavailable = cmp.Or(s.Limits.Unavailable, Duration(30*time.Second))
	s.Limits.Recover = cmp.Or(s.Limits.Recover, Duration(time.Minute))
	s.Limits.Resume = cmp.Or(s.Limits.Resume, s.Limits.Recover)
	s.Limits.Stable = cmp.Or(s.Limits.Stable, Duration(15*time.Second))
	s.Limits.MinRecords = cmp.Or(s.Limits.MinRecords, 100)
	for i := range s.Faults {
		f := &s.Faults[i]
		f.Node = cmp.Or(f.Node, "any")
		f.For = cmp.Or(f.For, Range{time.Second, 3 * time.Second})
		f.First = cmp.Or(f.First, f.Every)
	}
}

// Upper bounds that keep a run finite and small enough for one machine.
const (
	nodesMax     = 9
	durationMax  = 24 * time.Hour
	clientsMax   = 1024
	partitionMax = 10_000
	eventsMax    = 10_000
	keyedMax     = 100
)

var nameForm = regexp.MustCompile(`^[a-z0-9]+(-[a-z0-9]+)*$`)

func (s *Scenario) check() error {
	switch {
	case !nameForm.MatchString(s.Name):
		return invalid("name", "name is %q; expected lower case words joined by dashes", s.Name)
	case s.Breaks == "":
		return invalid("breaks", "breaks is missing; expected a sentence that describes the faults and what must hold")
	case s.Nodes < 1 || s.Nodes > nodesMax || s.Nodes%2 == 0:
		return invalid("nodes", "nodes is %d; expected an odd number up to %d", s.Nodes, nodesMax)
	case s.Duration < 0 || time.Duration(s.Duration) > durationMax:
		return invalid("duration", "duration %v is outside the range 0 to %v", time.Duration(s.Duration), durationMax)
	}
	total := int32(0)
	for name, n := range s.Topics {
		if n < 1 || n > partitionMax || total+n > partitionMax {
			return invalid("topics."+name, "topic %s has %d partitions; expected at least 1, and at most %d across all topics", name, n, partitionMax)
		}
		total += n
	}
	if err := s.Load.check(); err != nil {
		return err
	}
	for i := range s.Faults {
		if err := s.Faults[i].check(s); err != nil {
			return invalid("faults."+strconv.Itoa(i), "fault %d (%s): %w", i+1, s.Faults[i].Fault, err)
		}
	}
	if *s.Limits.Down < 0 || *s.Limits.Down > s.Nodes {
		return invalid("limits.down", "limits.down is %d; expected 0 to %d, the number of nodes", *s.Limits.Down, s.Nodes)
	}
	return nil
}

func (l *Load) check() error {
	clients := 2 * l.Transactions
	for key, n := range map[string]*int{"producers": l.Producers, "synchronous": l.Synchronous, "plain": l.Plain, "once": l.Once, "consumers": l.Consumers} {
		if *n < 0 {
			return invalid("load."+key, "load.%s is %d; expected 0 or more", key, *n)
		}
		clients += *n
	}
	switch {
	case !slices.Contains([]string{"", Classic, Consumer, Mixed}, l.Protocol):
		return invalid("load.protocol", "load.protocol is %q; expected classic, consumer or mixed", l.Protocol)
	case l.Transactions < 0:
		return invalid("load.transactions", "load.transactions is %d; expected 0 or more", l.Transactions)
	case l.Keyed < 0 || l.Keyed > keyedMax:
		return invalid("load.keyed", "load.keyed is %d; expected 0 to %d", l.Keyed, keyedMax)
	case clients > clientsMax:
		return invalid("load", "load has %d clients; expected at most %d", clients, clientsMax)
	case *l.Producers+*l.Synchronous+*l.Plain+*l.Once == 0:
		return invalid("load", "there is no producer; set load.producers, synchronous, plain or once to 1 or more")
	case l.Rate < 1:
		return invalid("load.rate", "load.rate must be at least 1, not %d", l.Rate)
	case l.RecordBytes < 20 || l.RecordBytes > 1<<20:
		return invalid("load.record-bytes", "load.record-bytes is %d; expected 20 to 1048576", l.RecordBytes)
	}
	return nil
}

func (f *Fault) check(s *Scenario) error {
	switch {
	case f.Fault == "":
		return errors.New("the key fault is missing")
	case !f.Injected() && !slices.Contains(nodeFaults, f.Fault):
		return fmt.Errorf("a fault without a target must be one of %s", strings.Join(nodeFaults, ", "))
	case f.Fault == ExchangeKeys && !f.Injected() && !s.Locked:
		return errors.New("it needs a secured cluster; set locked: true")
	case f.Fault == Backup && !f.Injected() && s.Load.Keyed == 0:
		return errors.New("it needs topics to back up; set load.keyed")
	case slices.Contains([]string{Corrupt, RollDisks, RollNodes}, f.Fault) && !f.Injected() && s.Nodes < 3:
		return errors.New("it destroys data of a node, so it needs at least 3 nodes")
	case f.First < 0 || f.Every < 0 || f.Times < 0:
		return errors.New("first, every and times must not be negative")
	case f.Every == 0 && f.Times > 1:
		return fmt.Errorf("times: %d needs every, the interval between events", f.Times)
	case f.Every > 0 && time.Duration(s.Duration)/time.Duration(f.Every) > eventsMax:
		return fmt.Errorf("every is too short: the limit is %d events per fault", eventsMax)
	case f.Probability < 0 || f.Probability > 1:
		return fmt.Errorf("probability %v is outside 0 to 1", f.Probability)
	}
	if slices.Contains([]string{"any", "leader", "follower", "controller", "all"}, f.Node) {
		return nil
	}
	if n, err := strconv.Atoi(f.Node); err != nil || n < 0 || n >= s.Nodes {
		return fmt.Errorf("node %q is not valid; expected any, leader, follower, controller, all, or an index from 0 to %d (indexes count from 0 and are not node IDs)", f.Node, s.Nodes-1)
	}
	return nil
}
