package handlers

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/actors/serve/audit"
	"chronik/actors/serve/conn"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
)

// alterUserScramCredentials serves AlterUserScramCredentials. Passwords arrive salted, and the
// stored keys do not suffice to authenticate.
func (h *Handler) alterUserScramCredentials(r *conn.Request, req kmsg.Request) kmsg.Response {
	q := req.(*kmsg.AlterUserSCRAMCredentialsRequest)
	resp := q.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	ctx, cancel := within(r, 0)
	defer cancel()
	users := alteredUsers(q)
	cmd := &metafsm.SetCredentials{}
	results := make(map[string]itemResult)
	image := h.opts.Metadata.Image()
	for i, user := range users {
		if _, twice := results[user]; twice {
			results[user] = rejection(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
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
		out.ErrorCode, out.ErrorMessage = h.report(res)
		resp.Results = append(resp.Results, out)
	}
	return resp
}

func planDeletion(image *metafsm.Image, cmd *metafsm.SetCredentials, d *kmsg.AlterUserSCRAMCredentialsRequestDeletion) itemResult {
	m := scram.Mechanism(d.Mechanism) //nolint:gosec // an unknown one is refused
	switch {
	case d.Name == "":
		return rejection(kerr.UnacceptableCredential, "Username must not be empty")
	case !m.Known():
		return rejection(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	case image.Credential(d.Name, m) == nil:
		return rejection(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
	}
	cmd.Delete = append(cmd.Delete, metafsm.CredentialKey{User: d.Name, Mechanism: m})
	return itemResult{}
}

func planUpsertion(image *metafsm.Image, cmd *metafsm.SetCredentials, u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion, secrets ...metafsm.Secret) itemResult {
	keysOnly := keysTag(&u.UnknownTags)
	m := scram.Mechanism(u.Mechanism) //nolint:gosec // an unknown one is refused
	switch {
	case u.Name == "":
		return rejection(kerr.UnacceptableCredential, "Username must not be empty")
	case !m.Known():
		return rejection(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	case u.Iterations < scram.MinIterations:
		return rejection(kerr.UnacceptableCredential, "Too few iterations")
	case u.Iterations > scram.MaxIterations:
		return rejection(kerr.UnacceptableCredential, "Too many iterations")
	case !image.HasCredentials():
		return rejection(kerr.UnsupportedVersion, "Users require feature level 2. Upgrade all nodes, then run 'chronik cluster features upgrade'.")
	case keysOnly != nil:
		return planKeys(image, cmd, u, keysOnly, secrets)
	case len(u.Salt) == 0 || len(u.SaltedPassword) == 0:
		return rejection(kerr.UnacceptableCredential, "A salt and a salted password are required")
	}
	keys := m.KeysOf(u.SaltedPassword, u.Salt, int(u.Iterations))
	return planCredential(image, cmd, metafsm.NewCredential(u.Name, &keys))
}

func planCredential(image *metafsm.Image, cmd *metafsm.SetCredentials, c metafsm.Credential) itemResult {
	if res := metafsm.Decide(image, &metafsm.SetCredentials{Set: []metafsm.Credential{c}}); res.Code != 0 {
		return fromResult(&res)
	}
	cmd.Set = append(cmd.Set, c)
	return itemResult{}
}

func (h *Handler) setCredentials(ctx context.Context, cmd *metafsm.SetCredentials) itemResult {
	seed := make([]byte, 32)
	rand.Read(seed)
	cmd.Seed = metafsm.Secret(seed)
	return h.propose(ctx, cmd)
}

func failAlterUserSCRAMCredentials(q *kmsg.AlterUserSCRAMCredentialsRequest, code int16) kmsg.Response {
	resp := q.ResponseKind().(*kmsg.AlterUserSCRAMCredentialsResponse)
	users := alteredUsers(q)
	for _, user := range dedupe(users, itself) {
		out := kmsg.NewAlterUserSCRAMCredentialsResponseResult()
		out.User, out.ErrorCode, out.ErrorMessage = user, code, messageOf(code)
		resp.Results = append(resp.Results, out)
	}
	return resp
}

// alteredUsers returns the user of each item: deletions first, then upsertions.
func alteredUsers(q *kmsg.AlterUserSCRAMCredentialsRequest) (users []string) {
	for i := range q.Deletions {
		users = append(users, q.Deletions[i].Name)
	}
	for i := range q.Upsertions {
		users = append(users, q.Upsertions[i].Name)
	}
	return users
}

func auditAlterUserSCRAMCredentials(d *audit.Details, q *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse) {
	for _, r := range resp.Results {
		d.SetResult(audit.Target{Name: r.User}, r.ErrorCode)
	}
	for _, u := range q.Deletions {
		d.Add(d.Code(audit.Target{Name: u.Name}), "delete %s for %v", u.Name, scram.Mechanism(u.Mechanism))
	}
	for _, u := range q.Upsertions {
		d.Add(d.Code(audit.Target{Name: u.Name}), "set %s for %v", u.Name, scram.Mechanism(u.Mechanism))
	}
}
