package start

import (
	"fmt"
	"net"
	"slices"

	"chronik/actors/broker"
	"chronik/cluster/gossip"
	"chronik/cmd/chronik/internal/cli"
)

// elsewhere is an address in no network (RFC 5737). The route to it is the default route.
var elsewhere = net.IPv4(192, 0, 2, 1)

// ensureHost binds the listeners that have no configured address to the address at which the nodes
// of --join reach this machine. Its error is not a usage error: the network may not be up yet.
func ensureHost(cfg *broker.Config) error {
	if cfg.RaftAddr != "" && cfg.GossipAddr != "" && (cfg.KafkaAddr != "" || len(cfg.Listeners) > 0) || !slices.ContainsFunc(cfg.Join, cli.IsRemote) {
		return nil
	}
	// If --join names only this machine, an address that is configured for other nodes decides.
	configured := []string{cfg.GossipAddr, cfg.RaftAddr, cfg.AdvertiseGossipAddr, cfg.AdvertiseRaftAddr}
	ip, guessed, err := gossip.OwnAddress(slices.Concat(cfg.Join, configured), elsewhere)
	if err != nil {
		return fmt.Errorf("no address of this machine leads to the nodes of --join; start again when the network is up, "+
			"or set --kafka-addr, --raft-addr and --gossip-addr: %w", err)
	}
	host := ip.String()
	if guessed {
		cfg.Logger.Warn().Str("address", host).
			Msg("--join does not determine which of this machine's addresses to listen on; set --gossip-addr if this one is wrong")
	}
	for addr, port := range map[*string]string{&cfg.KafkaAddr: "9092", &cfg.RaftAddr: "9192", &cfg.GossipAddr: "9193"} {
		if *addr == "" {
			*addr = net.JoinHostPort(host, port)
		}
	}
	return nil
}
