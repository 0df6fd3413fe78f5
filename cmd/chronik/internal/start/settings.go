package start

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"chronik/actors/broker"
	"chronik/cluster/gossip"
	"chronik/cluster/groupfsm"
	"chronik/cmd/chronik/internal/cli"
)

// settings holds the values of the settings that table.go declares.
type settings struct {
	node broker.Config

	// brokerConfig converts these into fields of node.
	listeners, advertisedListeners, listenerProtocols, superUsers []string
	autoCreateTopics, secure                                      bool
	secureBundle, secureToken, logLevel, logFormat                string

	failureMarker string
}

// defaults returns the default of each setting that has a constant one, by name.
func defaults() map[string]reflect.Value {
	var s settings
	var g groupfsm.Config
	c := &s.node
	c.EnsureDefaults()
	g.EnsureDefaults()
	c.GroupRebalanceDelay, c.OffsetsRetention = g.InitialRebalanceDelay, g.OffsetsRetention
	c.GroupMinSessionTimeout, c.GroupMaxSessionTimeout = g.MinSessionTimeout, g.MaxSessionTimeout
	c.Login.OAuth = c.Login.OAuth.WithDefaults()
	all := make(map[string]reflect.Value)
	for _, row := range s.rows() {
		if row.def != nil {
			all[row.name] = reflect.ValueOf(row.def)
		} else if row.auto == "" {
			all[row.name] = row.value()
		}
	}
	return all
}

// add sets s to the defaults and defines a flag for each setting.
func (s *settings) add(f *pflag.FlagSet) {
	f.SortFlags = false
	f.String("config", "", "YAML `file` with settings, whose keys are the names of the flags")
	defs := defaults()
	for _, row := range s.rows() {
		if def, ok := defs[row.name]; ok {
			row.value().Set(def)
		}
		row.define(f)
		cli.FlagGroup(f, row.subject, row.name)
	}
}

func (r *setting) value() reflect.Value { return reflect.ValueOf(r.field).Elem() }

// kafkaKey returns the closest Kafka setting, or "".
func (r *setting) kafkaKey() string {
	key, _, _ := strings.Cut(r.kafka, " ")
	return key
}

// define adds the setting's flag, with the field's current value as its default.
func (r *setting) define(f *pflag.FlagSet) {
	usage := r.help
	if r.kafka != "" {
		usage += " [Kafka: " + r.kafkaKey() + "]"
	}
	if r.auto != "" {
		usage += " (default: " + r.auto + ")"
	}
	switch p := r.field.(type) {
	case *string:
		f.StringVar(p, r.name, *p, usage)
	case *[]string:
		f.StringSliceVar(p, r.name, *p, usage)
	case *bool:
		f.BoolVar(p, r.name, *p, usage)
	case *int:
		f.IntVar(p, r.name, *p, usage)
	case *int32:
		f.Int32Var(p, r.name, *p, usage)
	case *int64:
		f.Var((*cli.ByteSize)(p), r.name, usage)
	case *time.Duration:
		f.DurationVar(p, r.name, *p, usage)
	default:
		panic(fmt.Sprintf("setting %s has the unsupported type %T", r.name, p))
	}
}

// brokerConfig validates the settings and returns the node's configuration, which logs to logOut.
func (s *settings) brokerConfig(logOut io.Writer) (broker.Config, error) {
	checked := *s // checks may adjust values
	logger, err := newLogger(s.logLevel, s.logFormat, logOut)
	errs := []error{err}
	for _, row := range checked.rows() {
		if row.check == nil {
			continue
		}
		if err := row.check(row.value()); err != nil {
			errs = append(errs, fmt.Errorf("--%s %w", row.name, err))
		}
	}
	cfg := checked.node
	cfg.Logger, cfg.Version = logger, cli.Version
	cfg.NoAutoCreateTopics, cfg.SuperUsers = !s.autoCreateTopics, broker.ParseSuperUsers(s.superUsers)
	cfg.Listeners, err = broker.ParseListeners(cli.Joined(s.listeners), cli.Joined(s.advertisedListeners))
	errs = append(errs, err, broker.ProtocolsOf(cfg.Listeners, s.listenerProtocols), s.joinInviter(&cfg))
	hostErr := ensureHost(&cfg)
	s.applySecure(&cfg)
	cfg.EnsureDefaults()
	if err := errors.Join(append(errs, cfg.Validate())...); err != nil {
		return cfg, &cli.UsageError{Err: err}
	}
	return cfg, hostErr
}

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

// defaultAudit turns the audit log on for a new secured node, and for a node that had it on before.
func (s *settings) defaultAudit(o *origins) error {
	if source, given := o.from["audit"]; given {
		if !s.node.Audit.Enabled && s.node.AuditLog != "" {
			return cli.Usagef("%s turns the audit log off, and --audit-log names a file for it: remove one of them", source)
		}
		return nil
	}
	_, identityErr := os.Stat(filepath.Join(s.node.DataDir, broker.IdentityFile))
	if dir, err := os.Stat(filepath.Join(s.node.DataDir, broker.AuditDir)); err == nil && dir.IsDir() {
		s.node.Audit.Enabled, o.from["audit"] = true, "the data directory"
	} else if errors.Is(identityErr, fs.ErrNotExist) && (s.secured() || len(s.superUsers) > 0) {
		s.node.Audit.Enabled, o.from["audit"] = true, "a new secured node"
	}
	return nil
}
