package handlers

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// describeUserScramCredentials serves DescribeUserScramCredentials 0 (KIP-554). It returns only
// mechanisms and iteration counts, unless a backup requests the sealed keys with [scram.KeysTag].
func (h *Handler) describeUserScramCredentials(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.DescribeUserSCRAMCredentialsRequest)
	resp := q.ResponseKind().(*kmsg.DescribeUserSCRAMCredentialsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	if err := h.opts.Metadata.Confirm(ctx); err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.count(codeOf(err)), new(err.Error())
		return resp, nil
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
		return resp, nil
	}
	asked := make(map[string]int, len(q.Users))
	for _, u := range q.Users {
		asked[u.Name]++
	}
	for _, u := range q.Users {
		times := asked[u.Name]
		if delete(asked, u.Name); times == 0 {
			continue // answered already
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
	return resp, nil
}

// alterUserScramCredentials serves AlterUserScramCredentials 0. Passwords arrive salted, and the
// stored keys do not suffice to authenticate.
func (h *Handler) alterUserScramCredentials(r *conn.Request, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.AlterUserSCRAMCredentialsRequest)
	resp := q.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	var users []string
	for i := range q.Deletions {
		users = append(users, q.Deletions[i].Name)
	}
	for i := range q.Upsertions {
		users = append(users, q.Upsertions[i].Name)
	}
	cmd := &metafsm.SetCredentials{}
	results := make(map[string]topicResult)
	image := h.opts.Metadata.Image()
	for i, user := range users {
		if _, twice := results[user]; twice {
			results[user] = refusal(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
			continue
		}
		if i < len(q.Deletions) {
			results[user] = planDeletion(image, cmd, &q.Deletions[i])
		} else {
			results[user] = planUpsertion(image, cmd, &q.Upsertions[i-len(q.Deletions)], h.backupSecrets(image)...)
		}
	}
	// A user with a rejected item is not changed by its other items either.
	cmd.Set = slices.DeleteFunc(cmd.Set, func(c metafsm.Credential) bool { return results[c.User].err != nil })
	cmd.Delete = slices.DeleteFunc(cmd.Delete, func(k metafsm.CredentialKey) bool { return results[k.User].err != nil })
	if len(cmd.Set)+len(cmd.Delete) > 0 {
		outcome := h.setCredentials(ctx, cmd)
		for user, res := range results {
			if res.err == nil {
				results[user] = outcome
			}
		}
	}
	for _, user := range users {
		res, left := results[user]
		if !left {
			continue
		}
		delete(results, user)
		out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		out.User = user
		if res.err != nil {
			out.ErrorCode, out.ErrorMessage = h.count(res.err), new(res.message)
		}
		resp.Results = append(resp.Results, out)
	}
	return resp, nil
}

func planDeletion(image *metafsm.Image, cmd *metafsm.SetCredentials, d *kmsg.AlterUserSCRAMCredentialsRequestDeletion) topicResult {
	m := scram.Mechanism(d.Mechanism) //nolint:gosec // an unknown one is refused
	switch {
	case d.Name == "":
		return refusal(kerr.UnacceptableCredential, "Username must not be empty")
	case !m.Known():
		return refusal(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	case image.Credential(d.Name, m) == nil:
		return refusal(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
	}
	cmd.Delete = append(cmd.Delete, metafsm.CredentialKey{User: d.Name, Mechanism: m})
	return topicResult{}
}

func planUpsertion(image *metafsm.Image, cmd *metafsm.SetCredentials, u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion, secrets ...metafsm.Secret) topicResult {
	keysOnly := keysTag(&u.UnknownTags)
	m := scram.Mechanism(u.Mechanism) //nolint:gosec // an unknown one is refused
	switch {
	case u.Name == "":
		return refusal(kerr.UnacceptableCredential, "Username must not be empty")
	case !m.Known():
		return refusal(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	case u.Iterations < scram.MinIterations:
		return refusal(kerr.UnacceptableCredential, "Too few iterations")
	case u.Iterations > scram.MaxIterations:
		return refusal(kerr.UnacceptableCredential, "Too many iterations")
	case !image.HasCredentials():
		return refusal(kerr.UnsupportedVersion, "Users require feature level 2. Upgrade all nodes, then run 'chronik cluster features upgrade'.")
	case keysOnly != nil:
		return planKeys(image, cmd, u, keysOnly, secrets)
	case len(u.Salt) == 0 || len(u.SaltedPassword) == 0:
		return refusal(kerr.UnacceptableCredential, "A salt and a salted password are needed")
	}
	keys := m.KeysOf(u.SaltedPassword, u.Salt, int(u.Iterations))
	return planCredential(image, cmd, metafsm.NewCredential(u.Name, &keys))
}

func planCredential(image *metafsm.Image, cmd *metafsm.SetCredentials, c metafsm.Credential) topicResult {
	if res := metafsm.Decide(image, &metafsm.SetCredentials{Set: []metafsm.Credential{c}}); res.Code != 0 {
		return fromResult(&res)
	}
	cmd.Set = append(cmd.Set, c)
	return topicResult{}
}

func (h *Handler) setCredentials(ctx context.Context, cmd *metafsm.SetCredentials) topicResult {
	seed := make([]byte, 32)
	rand.Read(seed)
	cmd.Seed = metafsm.Secret(seed)
	res, err := h.opts.Metadata.Propose(ctx, cmd)
	if err != nil {
		return topicResult{err: codeOf(err), message: err.Error()}
	}
	return fromResult(&res)
}
