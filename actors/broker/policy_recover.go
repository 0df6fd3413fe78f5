package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"chronik/actors/node/datadir"
	"chronik/actors/serve/audit"
	"chronik/cluster/authz"
	"chronik/cluster/metafsm"
	"chronik/protocol/scram"
	"chronik/wal/vfs"
)

// recoveryFile holds a [SuperUserRecovery] until the node's next start applies and removes it.
const recoveryFile = "recover-super-user.json"

// SuperUserRecovery makes a user a super user, on the authority of write access to a data directory.
type SuperUserRecovery struct {
	// User is the name without "User:".
	User string
	// Keys replace the user's password. Without them its credentials stay as they are.
	Keys []scram.Keys
}

// command returns the change of credentials. It deletes those of mechanisms that get no new key.
func (r *SuperUserRecovery) command() *metafsm.SetCredentials {
	cmd := &metafsm.SetCredentials{Seed: randomSeed()}
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		before := len(cmd.Set)
		for i := range r.Keys {
			if r.Keys[i].Mechanism == m {
				cmd.Set = append(cmd.Set, metafsm.NewCredential(r.User, &r.Keys[i]))
			}
		}
		if len(cmd.Set) == before {
			cmd.Delete = append(cmd.Delete, metafsm.CredentialKey{User: r.User, Mechanism: m})
		}
	}
	return cmd
}

// PrepareSuperUserRecovery stores a recovery in the data directory of a stopped node, which applies it to
// the cluster once, at its next start.
func PrepareSuperUserRecovery(fsys vfs.FS, dataDir string, r *SuperUserRecovery) error {
	if _, err := authz.SuperUsers([]string{authz.UserType + r.User}); err != nil {
		return err
	}
	if _, err := vfs.ReadFile(fsys, filepath.Join(dataDir, IdentityFile)); err != nil {
		return fmt.Errorf("%s is not the data directory of a node: %w", dataDir, err)
	}
	if err := datadir.InUse(fsys, dataDir); err != nil {
		return err
	}
	raw, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(fsys, filepath.Join(dataDir, recoveryFile), raw)
}

// recoverSuperUser applies a prepared recovery. The file is removed durably before the node
// serves, so that a later start cannot undo a later change of the password.
func (b *Broker) recoverSuperUser(ctx context.Context) error {
	var r SuperUserRecovery
	err := b.node.Dir.Load(recoveryFile, &r)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = b.applyRecovery(ctx, &r)
	}
	path := b.node.Dir.Join(recoveryFile)
	if err == nil {
		err = b.cfg.FS.Remove(path)
	}
	if err == nil {
		err = b.cfg.FS.SyncDir(b.cfg.DataDir)
	}
	if err != nil {
		return fmt.Errorf("cannot recover the super user in %s: %w; start the node again, or delete the file", path, err)
	}
	b.audit.Note(audit.Event{Request: "RecoverSuperUser", What: []string{authz.UserType + r.User}, Result: audit.OK})
	b.log.Warn().Str("user", r.User).Bool("new_password", len(r.Keys) > 0).Msg("applied 'chronik acl recover'")
	return nil
}

func (b *Broker) applyRecovery(ctx context.Context, r *SuperUserRecovery) error {
	added, err := authz.SuperUsers([]string{authz.UserType + r.User})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*policyTimeout)
	defer cancel()
	if len(r.Keys) > 0 {
		if !b.node.Image.Load().HasCredentials() {
			return errors.New("the cluster can have users only after 'chronik cluster features upgrade'")
		}
		if _, err := b.node.Propose(ctx, r.command()); err != nil {
			return err
		}
	}
	if !b.node.Image.Load().HasAccessPolicy() {
		if !slices.Contains(b.applied().policy.SuperUsers, added[0]) {
			b.log.Warn().Str("user", r.User).Msg("below feature level 4 the recovered user is a super user only if --super-users names it")
		}
		return nil
	}
	return b.overridePolicy(ctx, func(image *metafsm.Image) (metafsm.AccessOverrides, error) {
		o, _ := image.AccessOverrides()
		return o.With(metafsm.AccessOverrides{Added: added}), nil
	})
}
