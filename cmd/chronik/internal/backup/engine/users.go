package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/cluster/authz"
	"chronik/cmd/chronik/internal/backup/archive"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/scram"
	"chronik/protocol/text"
)

// A backup holds users with their SCRAM credentials, which the cluster encrypts, and ACLs. Both are
// optional: if they are unavailable, a backup or restore continues with a warning.

// skipIfUnavailable prints a warning and returns nil if err means that the cluster or the user's
// permissions rule out users or ACLs. It returns other errors.
func (c *cluster) skipIfUnavailable(what string, err error) error {
	for _, e := range []error{kerr.ClusterAuthorizationFailed, kerr.SecurityDisabled, kerr.UnsupportedVersion, kerr.UnacceptableCredential, errNoKeys, cli.ErrNoACLs} {
		if errors.Is(err, e) {
			text.Fprintf(c.out, "without %s: %s\n", what, cli.ErrorLine(err))
			return nil
		}
	}
	return err
}

var errNoKeys = errors.New("this cluster does not export SCRAM credentials")

// users returns all users with their keys, nil if there are none.
func (c *cluster) users(ctx context.Context) (all []archive.User, err error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.UnknownTags.Set(scram.KeysTag, []byte{1})
	resp, err := cli.RetryDial(ctx, func() (*kmsg.DescribeUserSCRAMCredentialsResponse, error) { return req.RequestWith(ctx, c.client) })
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		var said string
		if resp != nil && resp.ErrorMessage != nil {
			said = *resp.ErrorMessage
		}
		return nil, cli.KafkaError(err, said)
	}
	for _, u := range resp.Results {
		for _, info := range u.CredentialInfos {
			user := archive.User{Name: u.User, Mechanism: info.Mechanism, Iterations: info.Iterations}
			info.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == scram.KeysTag {
					user.Keys = value
				}
			})
			if user.Keys == nil {
				return nil, errNoKeys
			}
			all = append(all, user)
		}
	}
	return all, nil
}

// acls returns all ACLs, nil if there are none.
func (c *cluster) acls(ctx context.Context) (all []archive.ACL, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType, req.Operation, req.PermissionType = 1, 1, 1, 1 // any
	acls, err := cli.DescribeACLs(ctx, c.client, req)
	for _, a := range acls {
		all = append(all, archive.ACL{
			Type: int8(a.Type), Pattern: int8(a.Pattern), Name: a.Name, Principal: a.Principal, Host: a.Host, //nolint:gosec // they come from a byte
			Operation: int8(a.Operation), Permission: int8(a.Permission), //nolint:gosec // likewise
		})
	}
	return all, err
}

// copyAccess adds users and ACLs to the backup.
func (c *copier) copyAccess(ctx context.Context) error {
	served, err := c.serves(ctx, kmsg.DescribeUserSCRAMCredentials)
	if err != nil || !served { // Such a release has neither users nor ACLs.
		return err
	}
	if c.manifest.Users, err = c.users(ctx); err != nil {
		err = c.skipIfUnavailable("users", err)
	}
	if err != nil {
		return fmt.Errorf("users: %w", err)
	}
	if c.manifest.ACLs, err = c.acls(ctx); errors.Is(err, cli.ErrNoACLs) {
		return nil // The cluster has no ACLs to copy.
	} else if err != nil {
		err = c.skipIfUnavailable("ACLs", err)
	}
	return err
}

// restoreAccess restores the missing users and the ACLs.
func (r *restorer) restoreAccess(ctx context.Context) error {
	if err := r.addUsers(ctx); err != nil {
		if err := r.skipIfUnavailable("users", err); err != nil {
			return fmt.Errorf("users: %w", err)
		}
	}
	if err := r.addACLs(ctx); err != nil {
		if err := r.skipIfUnavailable("ACLs", err); err != nil {
			return fmt.Errorf("ACLs: %w", err)
		}
	}
	return nil
}

func (r *restorer) addUsers(ctx context.Context) error {
	if len(r.manifest.Users) == 0 {
		return nil
	}
	there, err := cli.UsersOf(ctx, r.admin)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(slices.Clone(r.manifest.Users), func(u archive.User) bool {
		return slices.ContainsFunc(there, func(t cli.UserInfo) bool { return t.User == u.Name })
	})
	n := countUsers(missing)
	for len(missing) > 0 {
		// A request may name a user only once.
		req, rest := kmsg.NewPtrAlterUserSCRAMCredentialsRequest(), []archive.User(nil)
		for i, u := range missing {
			if i > 0 && missing[i-1].Name == u.Name {
				rest = append(rest, u)
				continue
			}
			one := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
			one.Name, one.Mechanism, one.Iterations = u.Name, u.Mechanism, u.Iterations
			one.UnknownTags.Set(scram.KeysTag, u.Keys)
			req.Upsertions = append(req.Upsertions, one)
		}
		resp, err := cli.RetryDial(ctx, func() (*kmsg.AlterUserSCRAMCredentialsResponse, error) { return req.RequestWith(ctx, r.client) })
		if err != nil {
			return cli.KafkaError(err, "")
		}
		for _, res := range resp.Results {
			if err := cli.ACLError(res.ErrorCode, res.ErrorMessage); err != nil {
				return fmt.Errorf("user %q: %w", res.User, err)
			}
		}
		missing = rest
	}
	r.addedUsers = n
	return nil
}

// aclsPerRequest is the number of ACLs in one CreateACLs request.
const aclsPerRequest = 1000

func (r *restorer) addACLs(ctx context.Context) error {
	for some := range slices.Chunk(r.manifest.ACLs, aclsPerRequest) {
		acls := make([]authz.ACL, len(some))
		for i, a := range some {
			acls[i] = authz.ACL{
				Type: kmsg.ACLResourceType(a.Type), Pattern: kmsg.ACLResourcePatternType(a.Pattern), Name: a.Name, Principal: a.Principal, Host: a.Host,
				Operation: kmsg.ACLOperation(a.Operation), Permission: kmsg.ACLPermissionType(a.Permission),
			}
		}
		added, err := cli.CreateACLs(ctx, r.client, acls)
		r.addedACLs += len(added)
		if err != nil {
			return err
		}
	}
	return nil
}

// countUsers returns the number of distinct users in a sorted list, which has an entry per
// mechanism.
func countUsers(all []archive.User) (n int) {
	for i := range all {
		if i == 0 || all[i-1].Name != all[i].Name {
			n++
		}
	}
	return n
}
