package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"

	"github.com/vmihailenco/msgpack/v5"
)

// MaxNodeBytes is the maximum size of a node's encoded attributes; memberlist panics above it.
const MaxNodeBytes = 512

// Health is a node's self-reported state. Peers treat it as a hint.
type Health uint8

// The states of health.
const (
	HealthUnknown Health = iota
	// HealthStarting: the node is recovering and does not serve yet.
	HealthStarting
	HealthReady
	// HealthDegraded: the node serves, but needs an operator, for example for a full disk.
	HealthDegraded
	// HealthStopping: the node is shutting down, so its departure is not a failure.
	HealthStopping
)

// String returns the state in lower case.
func (h Health) String() string {
	switch h {
	case HealthUnknown:
		return "unknown"
	case HealthStarting:
		return "starting"
	case HealthReady:
		return "ready"
	case HealthDegraded:
		return "degraded"
	case HealthStopping:
		return "stopping"
	default:
		return fmt.Sprintf("health(%d)", uint8(h))
	}
}

// Node holds the attributes that a node gossips about itself. It is a value and may be copied.
type Node struct {
	Name      string // stable logical name, unique in the cluster; the Raft address
	ClusterID string // empty until the node belongs to a cluster
	NodeID    int32  // broker id; 0: none yet
	// BootEpoch must increase with each start under the same name, even after a disk loss.
	// max(previous + 1, Unix milliseconds) satisfies that.
	BootEpoch uint64
	Version   string // of the binary
	KafkaAddr string // host:port that other nodes and clients reach
	RaftAddr  string // host:port of the links between nodes
	AdminAddr string // host:port of HTTP
	Rack      string
	Health    Health
	Expect    int // how many nodes a new cluster waits for; 0: does not form one
	// Keyed is set if the node can read encrypted gossip. [Open] sets it.
	Keyed bool
	// ClusterName is the operator's name for the cluster. It is optional.
	ClusterName string
	// Protection summarizes the node's security settings for the doctor. It is optional, and is
	// omitted if the attributes would be too long.
	Protection string

	seeds seedDigest // maintained by Gossip
}

// The encoded form is one msgpack array:
//
//	[format, name, cluster id, node id, boot epoch, version,
//	 kafka address, raft address, admin address, rack, health, expect, keyed, options, ...]
//
// format is 1. options is a map with string keys. The array ends before options if that is empty,
// and before keyed if that is also false. A later format only appends fields or options; a reader
// ignores unknown ones, so that old and new nodes can meet during a rolling upgrade.
const (
	nodeFormat = 1
	nodeFields = 12

	optionClusterName = "cluster"
	optionSeeds       = "seeds"
	optionProtection  = "sec"
)

// ErrMalformed is wrapped by every error of [DecodeNode].
var ErrMalformed = errors.New("malformed node attributes")

// Encode returns the attributes in wire format, or an error if they are invalid or too long.
func (n *Node) Encode() ([]byte, error) {
	if err := n.validate(); err != nil {
		return nil, err
	}
	var buf bytes.Buffer
	e := msgpack.NewEncoder(&buf)
	fields, options := nodeFields, n.options()
	if len(options) > 0 {
		fields += 2
	} else if n.Keyed {
		fields++
	}
	err := errors.Join(
		e.EncodeArrayLen(fields),
		e.EncodeUint(nodeFormat),
		e.EncodeString(n.Name), e.EncodeString(n.ClusterID), e.EncodeInt(int64(n.NodeID)), e.EncodeUint(n.BootEpoch),
		e.EncodeString(n.Version), e.EncodeString(n.KafkaAddr), e.EncodeString(n.RaftAddr), e.EncodeString(n.AdminAddr),
		e.EncodeString(n.Rack), e.EncodeUint(uint64(n.Health)), e.EncodeInt(int64(n.Expect)),
	)
	if fields > nodeFields {
		err = errors.Join(err, e.EncodeBool(n.Keyed))
	}
	if len(options) > 0 {
		err = errors.Join(err, e.EncodeMapLen(len(options)))
	}
	for _, o := range options {
		err = errors.Join(err, e.EncodeString(o[0]), e.EncodeString(o[1]))
	}
	if err != nil {
		return nil, err
	}
	if buf.Len() > MaxNodeBytes {
		return nil, fmt.Errorf("the attributes of node %s take %d bytes, but gossip carries at most %d: shorten its cluster name, rack or addresses",
			n.Name, buf.Len(), MaxNodeBytes)
	}
	return buf.Bytes(), nil
}

// options returns the keys and values of the options that are set.
func (n *Node) options() [][2]string {
	all := [][2]string{{optionClusterName, n.ClusterName}, {optionSeeds, string(n.seeds)}, {optionProtection, n.Protection}}
	return slices.DeleteFunc(all, func(o [2]string) bool { return o[1] == "" })
}

// encodeFitting is like Encode, but drops the protection and then the seeds from n if the
// attributes are too long.
func (n *Node) encodeFitting() ([]byte, error) {
	if meta, err := n.Encode(); err == nil {
		return meta, nil
	}
	n.Protection = ""
	if meta, err := n.Encode(); err == nil {
		return meta, nil
	}
	n.seeds = ""
	return n.Encode()
}

// DecodeNode decodes the output of Encode from this or a later version. Its allocations are bounded
// by the input size. Errors wrap [ErrMalformed].
func DecodeNode(b []byte) (Node, error) {
	if len(b) > MaxNodeBytes {
		return Node{}, fmt.Errorf("%w: %d bytes", ErrMalformed, len(b))
	}
	var n Node
	r := nodeReader{left: bytes.NewReader(b)}
	r.dec = msgpack.NewDecoder(r.left)
	r.header()
	n.Name, n.ClusterID, n.NodeID, n.BootEpoch = r.str(), r.str(), int32(r.between(0, math.MaxInt32)), r.uint64()
	n.Version, n.KafkaAddr, n.RaftAddr, n.AdminAddr = r.str(), r.str(), r.str(), r.str()
	n.Rack, n.Health, n.Expect = r.str(), Health(r.between(0, math.MaxUint8)), int(r.between(0, math.MaxInt32))
	n.Keyed = r.flag()
	r.options(&n)
	r.rest()
	if r.err == nil && !validName.MatchString(n.Name) {
		r.err = fmt.Errorf("node name %q", n.Name)
	}
	if r.err != nil {
		return Node{}, fmt.Errorf("%w: %w", ErrMalformed, r.err)
	}
	return n, nil
}

// nodeReader reads fields and keeps the first error.
type nodeReader struct {
	left  *bytes.Reader
	dec   *msgpack.Decoder
	extra int // fields of a later format
	err   error
}

func (r *nodeReader) header() {
	n, err := r.dec.DecodeArrayLen()
	if err == nil && n < nodeFields {
		err = fmt.Errorf("%d fields", n)
	}
	r.err = err
	r.extra = n - nodeFields
	if f := r.uint64(); r.err == nil && f < nodeFormat {
		r.err = fmt.Errorf("format %d", f)
	}
}

// str checks the length against what is left before anything is allocated.
func (r *nodeReader) str() string {
	if r.err != nil {
		return ""
	}
	n, err := r.dec.DecodeBytesLen()
	if err == nil && (n < 0 || n > r.left.Len()) {
		err = fmt.Errorf("string of %d bytes", n)
	}
	if err != nil {
		r.err = err
		return ""
	}
	b := make([]byte, n)
	r.err = r.dec.ReadFull(b)
	return string(b)
}

func (r *nodeReader) uint64() (v uint64) {
	if r.err == nil {
		v, r.err = r.dec.DecodeUint64()
	}
	return v
}

// between reads a number and rejects it if it is out of range.
func (r *nodeReader) between(low, high int64) (v int64) {
	if r.err == nil {
		v, r.err = r.dec.DecodeInt64()
	}
	if r.err == nil && (v < low || v > high) {
		r.err = fmt.Errorf("number %d out of range", v)
	}
	return v
}

// flag reads a field that may be missing.
func (r *nodeReader) flag() (v bool) {
	if r.err == nil && r.extra > 0 {
		r.extra--
		v, r.err = r.dec.DecodeBool()
	}
	return v
}

// options reads the map of options, which may be missing.
func (r *nodeReader) options(n *Node) {
	if r.err != nil || r.extra == 0 {
		return
	}
	r.extra--
	var count int
	for count, r.err = r.dec.DecodeMapLen(); count > 0 && r.err == nil; count-- {
		switch key := r.str(); {
		case r.err != nil:
		case key == optionClusterName:
			n.ClusterName = r.str()
		case key == optionProtection:
			n.Protection = r.str()
		case key == optionSeeds:
			n.seeds = seedDigest(r.str())
		default:
			r.err = r.dec.Skip()
		}
	}
}

// rest skips the fields of a later format.
func (r *nodeReader) rest() {
	for ; r.extra > 0 && r.err == nil; r.extra-- {
		r.err = r.dec.Skip()
	}
	if r.err == nil && r.left.Len() > 0 {
		r.err = fmt.Errorf("%d trailing bytes", r.left.Len())
	}
}

// validName keeps names printable: they become Raft addresses, metric labels and file content.
var validName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,128}$`)

func (n *Node) validate() error {
	if !validName.MatchString(n.Name) {
		return fmt.Errorf("node name %q must consist of 1 to 128 letters, digits, '.', '_' and '-'", n.Name)
	}
	if n.NodeID < 0 || n.Expect < 0 || n.Expect > math.MaxInt32 {
		return fmt.Errorf("node %s: broker id %d and expected nodes %d must not be negative", n.Name, n.NodeID, n.Expect)
	}
	if n.BootEpoch == 0 {
		return fmt.Errorf("node %s has no boot epoch", n.Name)
	}
	for _, a := range [...]struct{ what, addr string }{
		{"Kafka", n.KafkaAddr}, {"Raft", n.RaftAddr}, {"admin", n.AdminAddr},
	} {
		if err := checkReachable(a.addr); err != nil {
			return fmt.Errorf("%s address of node %s: %w", a.what, n.Name, err)
		}
	}
	return nil
}

// checkReachable rejects wildcard addresses, which other machines cannot connect to.
func checkReachable(addr string) error {
	if addr == "" {
		return nil // not offered
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if ip := net.ParseIP(host); host == "" || (ip != nil && ip.IsUnspecified()) {
		return fmt.Errorf("%q is a wildcard, which other nodes cannot connect to", addr)
	}
	return nil
}
