package broker

import (
	"time"

	metering "chronik/actors/serve/quota"
	"chronik/cluster/quota"
)

// newQuotas returns the accounting of client quotas, which all listeners share.
func (b *Broker) newQuotas() *metering.Manager {
	index := func() *quota.Index {
		if image := b.node.Image.Load(); image != nil {
			return image.Quotas()
		}
		return nil
	}
	return metering.New(metering.Options{Index: index, Now: time.Now, Registerer: b.registry})
}
