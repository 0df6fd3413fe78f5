package metafsm

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/quota"
)

const (
	// maxQuotas bounds the entities that have quotas.
	maxQuotas = 100_000
	// MaxQuotaChanges bounds the changes in one [AlterQuotas], so that it fits MaxCommandBytes.
	MaxQuotaChanges = 1000
)

// Quotas returns the client quotas, or nil if there are none. Images between which none has
// changed return the same index.
func (i *Image) Quotas() *quota.Index { return i.quotas }

// AlterQuotas sets and removes client quotas, all or none.
type AlterQuotas struct{ Changes []quota.Change }

func (c *AlterQuotas) kind() Kind { return KindAlterQuotas }

func (c *AlterQuotas) level() uint32 { return QuotaLevel }

func (c *AlterQuotas) fields(x *codec) {
	list(x, &c.Changes, func(x *codec, c *quota.Change) { x.record((*quotaChange)(c)) })
}

func (c *AlterQuotas) apply(d *draft) Result {
	if len(c.Changes) > MaxQuotaChanges {
		return refuse(kerr.InvalidRequest, "at most %d entities can be changed in one command", MaxQuotaChanges)
	}
	for i := range c.Changes {
		if err := c.Changes[i].Check(); err != nil {
			return refuse(kerr.InvalidRequest, "invalid quota: %v", err)
		}
	}
	after := d.image.quotas.With(c.Changes)
	if len(after.All()) > maxQuotas {
		return refuse(kerr.PolicyViolation, "a cluster can have quotas for at most %d entities; delete some, or use a default entity", maxQuotas)
	}
	d.image.quotas = after
	return Result{}
}

// quotaEntry and quotaChange list the fields of an entry and of a change.
type (
	quotaEntry  quota.Entry
	quotaChange quota.Change
)

func (e *quotaEntry) fields(x *codec) {
	for t := range e.Entity {
		small(x, &e.Entity[t].Kind)
		x.str(&e.Entity[t].Name)
	}
	for k := range e.Limits {
		bits := math.Float64bits(e.Limits[k])
		if x.u64(&bits); x.mode != reading {
			continue
		}
		if e.Limits[k] = math.Float64frombits(bits); math.IsNaN(e.Limits[k]) {
			x.fail(errRange)
		}
	}
}

func (c *quotaChange) fields(x *codec) {
	x.record((*quotaEntry)(&c.Entry))
	for k := range c.Remove {
		x.boolean(&c.Remove[k])
	}
}

func pointerToQuota(x *codec, e **quota.Entry) {
	if x.mode == reading {
		*e = new(quota.Entry)
	}
	x.record((*quotaEntry)(*e))
}

func (s *state) addQuotas() error {
	for at, e := range s.quotas {
		if e.Check() != nil || e.Limits == (quota.Limits{}) || at > 0 && s.quotas[at-1].Entity.Compare(&e.Entity) >= 0 {
			return fmt.Errorf("the quota of %s is out of order or malformed", e.Entity)
		}
	}
	s.image.quotas = quota.NewIndex(s.quotas)
	return nil
}
