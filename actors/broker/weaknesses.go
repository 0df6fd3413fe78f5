package broker

import (
	"slices"

	"chronik/actors/health/doctor"
)

// weaknesses collects the node's security problems for the doctor. It runs every second and must
// not block. Each source returns nothing on a cluster that is not secured at all.
func (b *Broker) weaknesses() []doctor.Weakness {
	return slices.Concat(
		b.cfg.exposures(),
		b.rotationWeaknesses(),
		b.accessWeaknesses(),
	)
}
