package experiment

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"chronik/chaos/history"
	"chronik/chaos/scenario"
	"chronik/protocol/adminapi"
)

// saveDataDir copies the data directory of a stopped node if the scenario has a set-back fault. It
// skips a node that is still recovering lost data, because that node is about to rejoin as a new
// member.
func (r *runner) saveDataDir(i int) error {
	if !r.nodes[i].partial.IsZero() || !slices.ContainsFunc(r.s.Faults, func(f scenario.Fault) bool { return f.Fault == scenario.SetBack }) {
		return nil
	}
	return errors.Join(os.RemoveAll(r.backupDir(i)), os.CopyFS(r.backupDir(i), os.DirFS(r.cluster.Dir(i))))
}

func (r *runner) backupDir(i int) string { return r.cluster.Dir(i) + ".backup" }

// loseData kills a node, destroys or rolls back its data and restarts it. The node counts as down
// until it has recovered.
func (r *runner) loseData(i int, e *scenario.Event) error {
	dir := r.cluster.Dir(i)
	if _, err := os.Stat(r.backupDir(i)); e.Fault.Fault == scenario.SetBack && err != nil {
		return skipped{fmt.Errorf("%s has not been stopped yet, so there is no older copy of its data", r.name(i))}
	}
	if _, err := os.Stat(filepath.Join(dir, identityFile)); err != nil {
		return skipped{fmt.Errorf("%s is still starting and has no data to lose", r.name(i))}
	}
	r.scanLogs()
	if err := r.cluster.Kill(i); err != nil {
		return err
	}
	var err error
	switch e.Fault.Fault {
	case scenario.SetBack:
		err = errors.Join(os.RemoveAll(dir), os.Rename(r.backupDir(i), dir))
	case scenario.LoseLog:
		err = loseLog(dir, e.Draw>>32)
	default:
		err = os.RemoveAll(dir)
	}
	if err = errors.Join(err, os.RemoveAll(r.backupDir(i))); err != nil {
		return err
	}
	r.nodes[i].partial, r.nodes[i].lost = time.Now(), describe(e)
	r.cluster.Forget(i)
	return r.cluster.Launch(i)
}

// identityFile holds a node's identity.
const identityFile = "node.json"

// loseLog removes the WAL in one of three ways, as an unmounted volume or an incomplete copy would.
func loseLog(dir string, draw uint64) error {
	path := filepath.Join(dir, "wal")
	switch draw % 3 {
	case 0:
		return os.RemoveAll(path)
	case 1:
		return errors.Join(os.RemoveAll(path), os.Mkdir(path, 0o755))
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() != identityFile {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

// trackRecovery checks the nodes that have lost data. It notes those that have recovered and
// reports those that take too long.
func (r *runner) trackRecovery(ctx context.Context) {
	for _, i := range r.members() {
		n := &r.nodes[i]
		if n.partial.IsZero() || time.Since(n.looked) < time.Second {
			continue
		}
		n.looked = time.Now()
		why := r.missingData(ctx, i)
		took := time.Since(n.partial).Round(time.Second)
		switch limit := time.Duration(r.s.Limits.Recover); {
		case why == "":
			r.opts.Logf("%s has recovered its data %v after %s", r.name(i), took, n.lost)
		case took > limit && !n.late:
			r.violate(history.Stuck, "%s has not recovered from %s within %v of its last fault: %s", r.name(i), n.lost, limit, why)
			n.late = true // it still counts as down
			continue
		default:
			continue
		}
		n.late = false
		n.partial = time.Time{}
	}
}

// missingData returns why a node has not yet recovered its lost data, or "" if it has.
func (r *runner) missingData(ctx context.Context, i int) string {
	if why := r.ready(ctx, r.admin[i]); why != "" {
		return why
	}
	if err := r.cluster.Learn(i); err != nil {
		return err.Error()
	}
	d, err := r.describeCluster(ctx, i)
	if err != nil {
		return err.Error()
	}
	if err := r.replicated(d, make(map[place]bool)); err != nil {
		return err.Error()
	}
	if slices.ContainsFunc(d.Shards, func(s adminapi.Shard) bool { return hasReplica(&s, r.cluster.ID(i)) }) {
		return ""
	}
	return "it has no replica"
}

// place identifies a replica of a shard.
type place struct {
	shard uint64
	node  int32
}

// replicated fails unless every shard has enough voters and every replica has been seen in sync,
// now or in an earlier call with the same seen.
func (r *runner) replicated(d *adminapi.Cluster, seen map[place]bool) error {
	for i := range d.Shards {
		for _, rep := range d.Shards[i].Replicas {
			if rep.InSync != nil && *rep.InSync {
				seen[place{d.Shards[i].ID, rep.Node}] = true
			}
		}
	}
	for i := range d.Shards {
		s := &d.Shards[i]
		voters := 0
		for _, rep := range s.Replicas {
			if !seen[place{s.ID, rep.Node}] || rep.Role != "voter" && s.Kind != "meta" {
				return fmt.Errorf("the replica of shard %d on node %d is not an in-sync voter", s.ID, rep.Node)
			}
			if rep.Role == "voter" {
				voters++
			}
		}
		if voters < min(3, r.s.Nodes) {
			return fmt.Errorf("shard %d has %d voters", s.ID, voters)
		}
	}
	return nil
}

// allReplicated fails while a node is recovering lost data, a replica lags, or a requested change
// or move is unfinished.
func (r *runner) allReplicated(ctx context.Context) error {
	if err := r.supervise(ctx); err != nil {
		return err
	}
	for _, i := range r.members() {
		if n := &r.nodes[i]; !n.partial.IsZero() {
			return fmt.Errorf("%s: %s", r.name(i), r.missingData(ctx, i))
		}
	}
	if err := r.unfinished(); err != nil || r.cluster == nil {
		return err
	}
	d, err := r.describeCluster(ctx, r.members()[0])
	if err != nil {
		return err
	}
	if len(d.Moves) > 0 {
		return fmt.Errorf("%d partitions are still moving between shards", len(d.Moves))
	}
	return r.replicated(d, r.level) // on a busy machine some replica always lags
}

// checkDoctor fails if Limits.Sound is set and a node has a doctor finding.
func (r *runner) checkDoctor(ctx context.Context) error {
	if !r.s.Limits.Sound {
		return nil
	}
	for _, i := range r.members() {
		var d adminapi.Diagnosis
		if err := r.call(ctx, r.admin[i], "GET", "/api/v1/doctor", nil, &d); err != nil {
			return err
		}
		if len(d.Findings) > 0 {
			return fmt.Errorf("%s has a doctor finding: %s", r.name(i), d.Findings[0].Problem)
		}
	}
	return nil
}
