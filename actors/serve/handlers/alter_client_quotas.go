package handlers

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/cluster/quota"
)

// weightQuotas is API.weight of AlterClientQuotas: an entity of 10 bytes takes about 600.
const weightQuotas = 60

// alterClientQuotas serves AlterClientQuotas (KIP-546). The operations of one entity apply together
// or not at all. Removing a quota that is not set succeeds.
func (h *Handler) alterClientQuotas(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.AlterClientQuotasRequest)
	resp := failAlterClientQuotas(q, 0).(*kmsg.AlterClientQuotasResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	results, changes := make([]itemResult, len(q.Entries)), make([]quota.Change, len(q.Entries))
	named := make(map[quota.Entity]int)
	for i := range q.Entries {
		if err := readQuotaChange(&changes[i], &q.Entries[i]); err != nil {
			results[i] = rejection(kerr.InvalidRequest, "Invalid quota: %v.", err)
		} else {
			named[changes[i].Entity]++
		}
	}
	var valid []int
	for i := range results {
		switch {
		case h.opts.Metadata.Image().Level() < metafsm.QuotaLevel:
			results[i] = rejection(kerr.UnsupportedVersion, "Quotas require feature level %d. Upgrade all nodes, then run 'chronik cluster features upgrade'.", metafsm.QuotaLevel)
		case results[i].err != nil:
		case named[changes[i].Entity] > 1:
			results[i] = rejection(kerr.InvalidRequest, "Duplicate entity %s.", changes[i].Entity)
		default:
			valid = append(valid, i)
		}
	}
	for chunk := range slices.Chunk(valid, metafsm.MaxQuotaChanges) {
		cmd := &metafsm.AlterQuotas{}
		for _, i := range chunk {
			cmd.Changes = append(cmd.Changes, changes[i])
		}
		res := h.alterQuotas(ctx, cmd, q.ValidateOnly)
		for _, i := range chunk {
			results[i] = res
		}
	}
	for i := range results {
		resp.Entries[i].ErrorCode, resp.Entries[i].ErrorMessage = h.report(results[i])
	}
	return resp
}

func (h *Handler) alterQuotas(ctx context.Context, cmd *metafsm.AlterQuotas, validateOnly bool) itemResult {
	if validateOnly {
		return fromResult(new(metafsm.Decide(h.opts.Metadata.Image(), cmd)))
	}
	return h.propose(ctx, cmd)
}

// readQuotaChange converts and validates one entry of a request.
func readQuotaChange(c *quota.Change, e *kmsg.AlterClientQuotasRequestEntry) error {
	for _, part := range e.Entity {
		if err := c.Entity.Add(part.Type, part.Name); err != nil {
			return err
		}
		if part.Name != nil && *part.Name == "" { // as in Kafka
			return fmt.Errorf("the entity's %s is empty; the default entity has a null name", part.Type)
		}
	}
	if err := c.Entity.Check(); err != nil {
		return err
	}
	for _, op := range e.Ops {
		key, err := quota.ParseKey(op.Key)
		switch {
		case err != nil && op.Remove: // as in Kafka
			continue
		case err != nil:
		case c.Remove[key] || c.Limits[key] != 0:
			err = fmt.Errorf("%s is given twice", key)
		case op.Remove:
			c.Remove[key] = true
		default:
			c.Limits[key], err = op.Value, key.Check(c.Entity, op.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func failAlterClientQuotas(q *kmsg.AlterClientQuotasRequest, code int16) kmsg.Response {
	resp := q.ResponseKind().(*kmsg.AlterClientQuotasResponse)
	for i := range q.Entries {
		out := kmsg.AlterClientQuotasResponseEntry{ErrorCode: code}
		if code != 0 {
			out.ErrorMessage = messageOf(code)
		}
		for _, part := range q.Entries[i].Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}

func auditAlterClientQuotas(d *audit.Details, q *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse) {
	d.ValidateOnly = q.ValidateOnly
	for i := range resp.Entries {
		d.SetResult(audit.Target{}, resp.Entries[i].ErrorCode)
	}
	for _, e := range q.Entries {
		var entity quota.Entity
		for _, part := range e.Entity {
			entity.Add(part.Type, part.Name) //nolint:errcheck // the result has the error
		}
		code, of := d.Code(audit.Target{}), audit.Truncate(entity.String())
		if len(e.Ops) == 0 {
			d.Add(code, "%s: no change", of)
		}
		for _, op := range e.Ops {
			if op.Remove {
				d.Add(code, "%s: delete %s", of, op.Key)
			} else {
				d.Add(code, "%s: set %s=%s", of, op.Key, strconv.FormatFloat(op.Value, 'g', 16, 64))
			}
		}
	}
}
