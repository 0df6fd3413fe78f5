package experiment

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/chaos/history"
	"chronik/chaos/metadata"
	"chronik/chaos/workload"
)

// setting is a cluster default, a key of a group's configuration, or a quota of a client ID.
type setting struct {
	resource  kmsg.ConfigResourceType // zero for a quota
	name, key string
	low       int // of its values, which do not affect the other clients
}

func (s setting) String() string {
	switch s.resource {
	case kmsg.ConfigResourceTypeBroker:
		return "the cluster default " + s.key
	case kmsg.ConfigResourceTypeGroupConfig:
		return s.key + " of group " + s.name
	default:
		return s.key + " of client " + s.name
	}
}

// drawSetting returns a setting of one of the three kinds. There are enough groups and clients that
// most changes are not overwritten soon.
func drawSetting(rng *rand.Rand, kind int) setting {
	name := fmt.Sprint("chaos-settings-", rng.IntN(50))
	return [settingKinds]setting{
		{kmsg.ConfigResourceTypeBroker, "", []string{"log.retention.ms", "group.consumer.max.size"}[rng.IntN(2)], 1_000_000_000},
		{kmsg.ConfigResourceTypeGroupConfig, name, "consumer.session.timeout.ms", 45_000},
		{0, name, "producer_byte_rate", 1_000_000},
	}[kind]
}

const settingKinds = 3

// settings runs a client that sets and deletes settings through random nodes.
type settings struct {
	target  *workload.Target
	refused *refusals
	rng     *rand.Rand
	log     metadata.Settings
	changed []setting
	acked   [settingKinds]int
	cancel  context.CancelFunc
	wg      sync.WaitGroup
}

func (a *settings) start(ctx context.Context, seed uint64) error {
	cl, err := a.target.Client()
	if err != nil {
		return err
	}
	ctx, a.cancel = context.WithCancel(ctx)
	a.rng = rand.New(rand.NewPCG(seed, 2100))
	a.wg.Go(func() {
		defer cl.Close()
		every(ctx, adminPause, func() {
			if err := a.change(ctx, cl, a.rng.IntN(settingKinds)); err != nil {
				a.refused.add(err)
			}
		})
	})
	return nil
}

func (a *settings) close() {
	a.cancel()
	a.wg.Wait()
}

// change sends one request without retries and records its outcome.
func (a *settings) change(ctx context.Context, cl *kgo.Client, kind int) error {
	s, value, text := drawSetting(a.rng, kind), 0, ""
	if a.rng.IntN(5) > 0 {
		value = s.low + a.rng.IntN(15_000)
		text = strconv.Itoa(value)
	}
	if !slices.Contains(a.changed, s) {
		a.changed = append(a.changed, s)
	}
	nodes := cl.SeedBrokers()
	err := s.set(ctx, nodes[a.rng.IntN(len(nodes))], value)
	a.log.Change(s.String(), text, err == nil)
	if err == nil {
		a.acked[kind]++
	}
	return err
}

// set sets the value, or deletes it if it is 0.
func (s setting) set(ctx context.Context, node kmsg.Requestor, value int) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if s.resource == 0 {
		resp, err := (&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &s.name}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: s.key, Value: float64(value), Remove: value == 0}},
		}}}).RequestWith(ctx, node)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Entries[0].ErrorCode)
	}
	config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: s.key, Op: kmsg.IncrementalAlterConfigOpDelete}
	if value != 0 {
		config.Op, config.Value = kmsg.IncrementalAlterConfigOpSet, new(strconv.Itoa(value))
	}
	resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: s.resource, ResourceName: s.name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{config},
	}}}).RequestWith(ctx, node)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// get returns the value, or "" if it is not set.
func (s setting) get(ctx context.Context, node kmsg.Requestor) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if s.resource == 0 {
		resp, err := (&kmsg.DescribeClientQuotasRequest{
			Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "client-id", Match: &s.name}},
		}).RequestWith(ctx, node)
		if err != nil {
			return "", err
		}
		for _, e := range resp.Entries {
			for _, v := range e.Values {
				if v.Key == s.key {
					return strconv.Itoa(int(v.Value)), nil
				}
			}
		}
		return "", kerr.ErrorForCode(resp.ErrorCode)
	}
	resp, err := (&kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: s.resource, ResourceName: s.name, ConfigNames: []string{s.key}}},
	}).RequestWith(ctx, node)
	if err != nil {
		return "", err
	}
	for _, c := range resp.Resources[0].Configs {
		if c.Value != nil && (c.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig || c.Source == kmsg.ConfigSourceGroupConfig) {
			return *c.Value, nil
		}
	}
	return "", kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// finish stops the client, waits until all nodes report the same settings, and checks them. If no
// change of some kind was acknowledged, as before an upgrade, one must succeed now.
func (a *settings) finish(ctx context.Context, nodes []string, logf func(string, ...any)) []history.Violation {
	a.close()
	ctx, cancel := context.WithTimeout(ctx, agreeLimit)
	defer cancel()
	all := *a.target
	all.Seeds = nodes
	cl, err := all.Client()
	var final map[string]string
	if err == nil {
		defer cl.Close()
		err = await(ctx, func() (err error) {
			for kind, n := range a.acked {
				if n == 0 {
					err = errors.Join(err, a.change(ctx, cl, kind))
				}
			}
			if err != nil {
				return fmt.Errorf("change a setting: %w", err)
			}
			final, err = a.agreed(ctx, cl, nodes)
			return err
		})
	}
	if err != nil {
		return []history.Violation{{Kind: history.Metadata, Detail: err.Error()}}
	}
	logf("checked %d changes of cluster defaults, %d of group configurations and %d of quotas", a.acked[0], a.acked[1], a.acked[2])
	return a.log.Check(final)
}

// agreed returns the settings that all nodes report, or an error if they differ.
func (a *settings) agreed(ctx context.Context, cl *kgo.Client, nodes []string) (map[string]string, error) {
	final := make(map[string]string)
	for _, s := range a.changed {
		for i, node := range cl.SeedBrokers() {
			value, err := s.get(ctx, node)
			if err != nil {
				return nil, fmt.Errorf("describe %v at %s: %w", s, nodes[i], err)
			}
			if i > 0 && value != final[s.String()] {
				return nil, fmt.Errorf("%v after the last change, %v is %q at %s and %q at %s", agreeLimit, s, final[s.String()], nodes[0], value, nodes[i])
			}
			final[s.String()] = value
		}
	}
	return final, nil
}
