package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"time"
)

// Versions of copy.json. A backup gets the lowest one that describes it, so that earlier releases
// can restore it. They reject provisional files, which their next backup would reuse.
const (
	format            = 1
	formatProvisional = 2
)

// version returns the lowest format that describes the backup.
func (c *Manifest) version() int {
	for f := range c.Files() {
		if f.Provisional {
			return formatProvisional
		}
	}
	return format
}

// Manifest lists the contents of a backup.
type Manifest struct {
	Format    int       `json:"format"`
	ClusterID string    `json:"cluster_id"`
	Began     time.Time `json:"began"`
	Ended     time.Time `json:"ended"`
	Topics    []Topic   `json:"topics"`
	Groups    []Group   `json:"groups"`
	// Users and ACLs are absent from a backup of selected topics.
	Users []User `json:"users,omitempty"`
	ACLs  []ACL  `json:"rules,omitempty"`
	// Quotas are absent from it too.
	Quotas []Quota `json:"quotas,omitempty"`
	// Defaults are the broker configs that are set for the cluster, and GroupConfigs those of groups,
	// by name. Both are absent from it too.
	Defaults     map[string]string            `json:"defaults,omitempty"`
	GroupConfigs map[string]map[string]string `json:"group_configs,omitempty"`
}

// User is a user's credential for one SCRAM mechanism. Numbers here and in [ACL] are those of the
// Kafka protocol.
type User struct {
	Name       string `json:"name"`
	Mechanism  int8   `json:"mechanism"`
	Iterations int32  `json:"iterations"`
	Keys       []byte `json:"keys"`
}

// ACL is an access control entry.
type ACL struct {
	Type       int8   `json:"type"` // of the resource
	Pattern    int8   `json:"pattern"`
	Name       string `json:"name"`
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  int8   `json:"operation"`
	Permission int8   `json:"permission"`
}

// Quota is an entity with its client quotas.
type Quota struct {
	Entity map[string]*string `json:"entity"` // names by type; null is the default
	Quotas map[string]float64 `json:"quotas"`
}

// Topic is a topic at the time of the backup.
type Topic struct {
	Name string `json:"name"`
	ID   string `json:"id"` // distinguishes the topic from a later one of the same name
	// Configs are the explicitly set configs.
	Configs map[string]string `json:"configs"`
	// Inherited are the other configs that differ from Chronik's built-in defaults.
	Inherited map[string]string `json:"inherited,omitempty"`
	// Compacted means that the offsets may have gaps.
	Compacted  bool        `json:"compacted"`
	Partitions []Partition `json:"partitions"` // by number
}

// Partition has the records from offset Start up to End, exclusive.
type Partition struct {
	Start int64  `json:"start"`
	End   int64  `json:"end"`
	Files []File `json:"files"`
}

// File holds records of a partition from offset From up to To, exclusive. Last is the offset of its
// last batch, Largest the size of its largest.
type File struct {
	Path    string `json:"path"` // relative to the archive's directory
	From    int64  `json:"from"`
	To      int64  `json:"to"`
	Last    int64  `json:"last"`
	Bytes   int64  `json:"bytes"`
	Largest int64  `json:"largest"`
	SHA256  string `json:"sha256"`
	// Provisional means that an earlier batch of the partition was left out because its transaction
	// was open. The next backup copies this range again.
	Provisional bool `json:"provisional,omitempty"`
}

// Group is a consumer group with its committed offsets.
type Group struct {
	Name    string   `json:"name"`
	Offsets []Offset `json:"offsets"`
}

// Offset is a group's committed offset in a partition.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  string `json:"metadata,omitempty"`
}

// envelope adds a checksum to a manifest. It covers the manifest's compact JSON.
type envelope struct {
	SHA256 string          `json:"sha256"`
	Copy   json.RawMessage `json:"copy"`
}

func encode(c *Manifest) ([]byte, error) {
	text, err := json.Marshal(c)
	if err != nil {
		return nil, err
	}
	return json.MarshalIndent(envelope{checksum(text), text}, "", " ")
}

func checksum(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

var errChecksum = errors.New("corrupt: checksum mismatch")

// decode parses and validates a manifest.
func decode(text []byte) (*Manifest, error) {
	var e envelope
	if err := json.Unmarshal(text, &e); err != nil {
		return nil, fmt.Errorf("corrupt: %w", err)
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, e.Copy); err != nil || checksum(compact.Bytes()) != e.SHA256 {
		return nil, errChecksum
	}
	var version struct{ Format int }
	if err := json.Unmarshal(e.Copy, &version); err != nil {
		return nil, err
	}
	if version.Format != format && version.Format != formatProvisional {
		return nil, fmt.Errorf("backup format %d is not supported (highest: %d): use a newer chronik", version.Format, formatProvisional)
	}
	c := new(Manifest)
	if err := json.Unmarshal(e.Copy, c); err != nil {
		return nil, err
	}
	return c, c.check()
}

// check verifies that topics, files and group offsets are consistent.
func (c *Manifest) check() error {
	partitions := make(map[string]int)
	for _, t := range c.Topics {
		if _, twice := partitions[t.Name]; twice || t.Name == "" {
			return fmt.Errorf("topic %q is listed twice or has no name", t.Name)
		}
		partitions[t.Name] = len(t.Partitions)
		for i, p := range t.Partitions {
			at := int64(0)
			for _, f := range p.Files {
				if !filepath.IsLocal(f.Path) || f.From < at || f.To <= f.From || f.To > p.End || f.Bytes <= 0 {
					return fmt.Errorf("partition %d of topic %q: file %q has an invalid path, size or offset range", i, t.Name, f.Path)
				}
				at = f.To
			}
			if p.Start < 0 || p.End < p.Start {
				return fmt.Errorf("partition %d of topic %q ends at offset %d, before %d", i, t.Name, p.End, p.Start)
			}
		}
	}
	for _, g := range c.Groups {
		for _, o := range g.Offsets {
			if o.Partition < 0 || int(o.Partition) >= partitions[o.Topic] {
				return fmt.Errorf("group %q has an offset for partition %d of topic %q, which the backup lacks", g.Name, o.Partition, o.Topic)
			}
		}
	}
	return nil
}

// Files returns all files of the backup.
func (c *Manifest) Files() iter.Seq[File] {
	return func(yield func(File) bool) {
		for _, t := range c.Topics {
			for _, p := range t.Partitions {
				for _, f := range p.Files {
					if !yield(f) {
						return
					}
				}
			}
		}
	}
}
