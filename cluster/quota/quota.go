// Package quota holds the client quotas of a cluster and resolves them with Kafka's precedence
// (KIP-546). It is pure; package actors/serve/quota does the accounting.
package quota

import (
	"fmt"
	"math"
	"strings"
)

// Key is a kind of quota. The numbers are stored.
type Key uint8

// The kinds of quotas. All but the last apply to users and client ids.
const (
	ProducerByteRate       Key = iota // bytes of Produce requests per second
	ConsumerByteRate                  // bytes of Fetch responses per second
	RequestPercentage                 // request time; 100 is one CPU core
	ControllerMutationRate            // partitions created or deleted per second
	ConnectionCreationRate            // connections per second from one address
	NumKeys
)

var keyNames = [NumKeys]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"}

// String returns Kafka's name of the key.
func (k Key) String() string { return keyNames[k] }

// ParseKey returns the key with this name.
func ParseKey(name string) (Key, error) {
	for k := range NumKeys {
		if k.String() == name {
			return k, nil
		}
	}
	return 0, fmt.Errorf("unknown quota %.100q; use %s", name, strings.Join(keyNames[:], ", "))
}

// Check returns an error if the entity cannot have this value for the key.
func (k Key) Check(e Entity, value float64) error {
	most, whole := math.MaxFloat64, false
	switch k {
	case ProducerByteRate, ConsumerByteRate:
		most, whole = math.MaxInt64, true
	case ConnectionCreationRate:
		most, whole = math.MaxInt32, true
	default:
	}
	switch byAddress := e[IP].Kind != Absent; {
	case byAddress && k != ConnectionCreationRate:
		return fmt.Errorf("%s applies to users and client ids, not to addresses", k)
	case !byAddress && k == ConnectionCreationRate:
		return fmt.Errorf("%s applies to addresses, not to users or client ids", k)
	case math.IsNaN(value) || value <= 0:
		return fmt.Errorf("%s must be greater than 0, not %v", k, value)
	case value > most:
		return fmt.Errorf("%s must be at most %v, not %v", k, most, value)
	case whole && value != math.Trunc(value):
		return fmt.Errorf("%s must be a whole number, not %v", k, value)
	}
	return nil
}

// Limits are the quotas of one entity, by key. 0 means not set.
type Limits [NumKeys]float64

// Entry is an entity with its quotas.
type Entry struct {
	Entity Entity
	Limits Limits
}

// Check returns an error if the entity or one of the limits that are set is invalid.
func (e *Entry) Check() error {
	err := e.Entity.Check()
	for k := Key(0); k < NumKeys && err == nil; k++ {
		if e.Limits[k] != 0 {
			err = k.Check(e.Entity, e.Limits[k])
		}
	}
	return err
}

// Change sets the limits of its Entry that are not 0, and then removes those in Remove.
type Change struct {
	Entry
	Remove [NumKeys]bool
}
