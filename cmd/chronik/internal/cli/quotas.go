package cli

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/quota"
)

// quotasPerRequest is the number of entities in one AlterClientQuotas request.
const quotasPerRequest = 500

// QuotaInfo is an entity with its quotas in JSON output.
type QuotaInfo struct {
	Entity map[string]*string `json:"entity"` // names by type; null is the default
	Quotas map[string]float64 `json:"quotas"`
}

// QuotaInfoOf returns an entry for JSON output.
func QuotaInfoOf(e *quota.Entry) QuotaInfo {
	info := QuotaInfo{maps.Collect(e.Entity.Parts), make(map[string]float64)}
	for k := range quota.NumKeys {
		if e.Limits[k] != 0 {
			info.Quotas[k.String()] = e.Limits[k]
		}
	}
	return info
}

// Entry is the inverse of [QuotaInfoOf]. It fails for an unknown entity type or quota.
func (q QuotaInfo) Entry() (*quota.Entry, error) {
	e := new(quota.Entry)
	for t, name := range q.Entity {
		if err := e.Entity.Add(t, name); err != nil {
			return nil, err
		}
	}
	for name, value := range q.Quotas {
		k, err := quota.ParseKey(name)
		if err != nil {
			return nil, err
		}
		e.Limits[k] = value
	}
	return e, nil
}

// DescribeQuotas returns all client quotas of a cluster.
func DescribeQuotas(ctx context.Context, c *kgo.Client) (*quota.Index, error) {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	resp, err := RetryDial(ctx, func() (*kmsg.DescribeClientQuotasResponse, error) { return req.RequestWith(ctx, c) })
	if err != nil {
		return nil, KafkaError(err, "")
	}
	if err := quotaError(resp.ErrorCode, resp.ErrorMessage, ToDescribeConfigs); err != nil {
		return nil, err
	}
	entries := make([]*quota.Entry, len(resp.Entries))
	for i, e := range resp.Entries {
		info := QuotaInfoOf(new(quota.Entry))
		for _, part := range e.Entity {
			info.Entity[part.Type] = part.Name
		}
		for _, v := range e.Values {
			info.Quotas[v.Key] = v.Value
		}
		if entries[i], err = info.Entry(); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(entries, func(a, b *quota.Entry) int { return a.Entity.Compare(&b.Entity) })
	return quota.NewIndex(entries), nil
}

// AlterQuotas applies changes. It returns how many succeeded, and the first error.
func AlterQuotas(ctx context.Context, c *kgo.Client, changes []quota.Change) (done int, err error) {
	for some := range slices.Chunk(changes, quotasPerRequest) {
		req := kmsg.NewPtrAlterClientQuotasRequest()
		for i := range some {
			req.Entries = append(req.Entries, quotaRequest(&some[i]))
		}
		resp, failed := RetryDial(ctx, func() (*kmsg.AlterClientQuotasResponse, error) { return req.RequestWith(ctx, c) })
		if failed != nil {
			return done, cmp.Or(err, KafkaError(failed, ""))
		}
		for _, e := range resp.Entries {
			if err = cmp.Or(err, quotaError(e.ErrorCode, e.ErrorMessage, ToAlterConfigs)); e.ErrorCode == 0 {
				done++
			}
		}
	}
	return done, err
}

func quotaRequest(c *quota.Change) (e kmsg.AlterClientQuotasRequestEntry) {
	for t, name := range c.Entity.Parts {
		e.Entity = append(e.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: t, Name: name})
	}
	for k := range quota.NumKeys {
		if c.Remove[k] || c.Limits[k] != 0 {
			e.Ops = append(e.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: k.String(), Value: c.Limits[k], Remove: c.Remove[k]})
		}
	}
	return e
}

func quotaError(code int16, message *string, needs kmsg.ACLOperation) error {
	return KafkaError(Denied(kerr.ErrorForCode(code), OnCluster(needs)), *cmp.Or(message, new("")))
}
