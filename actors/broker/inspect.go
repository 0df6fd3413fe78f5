package broker

import "chronik/actors/broker/internal/inspect"

func init() {
	inspect.Broker = func(v any) inspect.Parts {
		b := v.(*Broker)
		return inspect.Parts{Node: b.node, Budget: b.servers.budget, Metrics: b.registry}
	}
}
