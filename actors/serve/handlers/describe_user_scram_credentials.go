package handlers

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// describeUserScramCredentials serves DescribeUserScramCredentials (KIP-554). It returns only
// mechanisms and iteration counts, unless a backup requests the sealed keys with [scram.KeysTag].
func (h *Handler) describeUserScramCredentials(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.DescribeUserSCRAMCredentialsRequest)
	resp := q.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	if err := h.opts.Metadata.Confirm(ctx); err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.report(fromError(err))
		return resp
	}
	withKeys := keysTag(&q.UnknownTags) != nil
	if withKeys {
		resp.UnknownTags.Set(scram.KeysTag, []byte{1})
	}
	image := h.opts.Metadata.Image()
	all, secrets := image.Credentials(), h.backupSecrets(image)
	if withKeys {
		all = inOrderOfChange(all)
	}
	result := func(user string) *kmsg.DescribeUserSCRAMCredentialsResponseResult {
		if n := len(resp.Results); n == 0 || resp.Results[n-1].User != user {
			out := kmsg.NewDescribeUserSCRAMCredentialsResponseResult()
			out.User = user
			resp.Results = append(resp.Results, out)
		}
		return &resp.Results[len(resp.Results)-1]
	}
	add := func(c *metafsm.Credential) {
		info := kmsg.NewDescribeUserSCRAMCredentialsResponseResultCredentialInfo()
		info.Mechanism, info.Iterations = int8(c.Mechanism), c.Iterations //nolint:gosec // 1 or 2
		if withKeys {
			keys := c.Keys()
			if sealed, err := keys.Seal(c.User, string(secrets[0])); err == nil {
				info.UnknownTags.Set(scram.KeysTag, sealed)
			}
		}
		out := result(c.User)
		out.CredentialInfos = append(out.CredentialInfos, info)
	}
	if len(q.Users) == 0 {
		for _, c := range all {
			add(c)
		}
		return resp
	}
	asked := countByKey(q.Users, func(u *kmsg.DescribeUserSCRAMCredentialsRequestUser) string { return u.Name })
	for _, u := range q.Users {
		times := asked[u.Name]
		if delete(asked, u.Name); times == 0 {
			continue // already in the response
		}
		out := result(u.Name)
		if times > 1 {
			out.ErrorCode, out.ErrorMessage = h.count(kerr.DuplicateResource), new("Cannot describe SCRAM credentials for the same user twice in a single request: "+u.Name)
			continue
		}
		for _, c := range all {
			if c.User == u.Name {
				add(c)
			}
		}
		if out := result(u.Name); len(out.CredentialInfos) == 0 {
			out.ErrorCode, out.ErrorMessage = h.count(kerr.ResourceNotFound), new("Attempt to describe a user credential that does not exist: "+u.Name)
		}
	}
	return resp
}

func auditDescribeUserSCRAMCredentials(d *audit.Details, _ *kmsg.DescribeUserSCRAMCredentialsRequest, resp *kmsg.DescribeUserSCRAMCredentialsResponse) {
	// A backup receives the users' sealed keys in a tagged field.
	if resp.UnknownTags.Len() > 0 {
		for _, u := range resp.Results {
			d.Add(cmp.Or(u.ErrorCode, resp.ErrorCode), "%s", u.User)
		}
	}
}
