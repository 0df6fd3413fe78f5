package experiment

import (
	"context"
	"fmt"
	"slices"
	"time"

	"chronik/chaos/history"
	"chronik/chaos/report"
)

// Timeouts after which the cluster counts as stuck.
const (
	flushLimit = 2 * time.Minute
	readLimit  = 5 * time.Minute
)

// verify stops the load, lets the group consume to the end and compares the history with the logs.
// It reads them once from the current leaders, and then from each node while another one is
// stopped.
func (r *runner) verify(ctx context.Context) error {
	r.finalBackup(ctx)
	r.out.Gaps = r.measureGaps()
	if r.keyed != nil {
		r.keyed.finish(flushLimit)
	}
	if err := r.finishProducers(ctx); err != nil {
		return err
	}
	if r.topics != nil {
		r.extra = append(r.extra, r.topics.finish(ctx, r.seeds(), r.opts.Logf)...)
	}
	if n := r.cons.serverSideMembers.Load(); n > 0 {
		r.opts.Logf("%d group members used the consumer protocol", n)
	}
	if r.config != nil {
		r.extra = append(r.extra, r.config.finish(ctx, r.seeds(), r.opts.Logf)...)
	}
	if r.txns != nil {
		r.extra = append(r.extra, r.txns.finish(ctx, time.Duration(r.s.Limits.Recover))...)
		r.opts.Logf("transactions: %d committed, %d aborted, %d with unknown outcome",
			r.txns.h.Count(history.Committed), r.txns.h.Count(history.Aborted), r.txns.h.Count(history.InDoubt))
	}
	if *r.s.Load.Consumers > 0 && !r.stuck() {
		if err := r.finishConsumers(ctx); err != nil {
			return err
		}
	}
	r.cons.close()
	r.verifyReplicas(ctx)
	r.scanLogs()
	if r.stuck() {
		return nil // reading would hang too
	}
	<-r.watched                // watchLeaders is the last other user of the target
	r.target.Seeds = r.seeds() // the founders may all be removed, or about to be stopped
	r.opts.Logf("reading all records back")
	if done, err := r.readAll(ctx); done || err != nil || r.cluster == nil {
		return err
	}
	for _, i := range r.members() {
		if done, err := r.readWithout(ctx, i); done || err != nil {
			return err
		}
	}
	r.verifyReplicas(ctx) // every node has restarted since the first time
	r.scanLogs()
	return nil
}

func (r *runner) stuck() bool {
	return slices.ContainsFunc(r.extra, func(v history.Violation) bool {
		return v.Kind == history.Stuck || v.Kind == history.Unanswered || v.Kind == history.Hanging
	})
}

// measureGaps summarizes how long partitions were unwritable, and checks Limits.Unavailable.
func (r *runner) measureGaps() report.Gaps {
	now := time.Now()
	all := r.gaps.Take(now)
	if len(all) == 0 {
		return report.Gaps{}
	}
	longest := all.Quantile(1)
	where := r.gaps.Worst(now)
	if limit := time.Duration(r.s.Limits.Unavailable); longest > limit {
		r.extra = append(r.extra, history.Violation{
			Kind: history.Unavailable, Partition: where,
			Detail: fmt.Sprintf("no record could be written for %v, the limit is %v", longest.Round(time.Millisecond), limit),
		})
	}
	return report.Gaps{
		Median: all.Quantile(0.5).Seconds(), P99: all.Quantile(0.99).Seconds(), Longest: longest.Seconds(), Where: where.String(),
	}
}

func (r *runner) finishProducers(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, flushLimit)
	defer cancel()
	if err := r.prod.finish(bounded); err != nil {
		if ctx.Err() != nil {
			return errInterrupted
		}
		r.violate(history.Unanswered, "%v after the producers stopped: %v", flushLimit, err)
	}
	return nil
}

// finishConsumers waits until the group has received every record in the logs.
func (r *runner) finishConsumers(ctx context.Context) error {
	limit := time.Duration(r.s.Limits.Recover)
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cl, err := r.target.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	var ends map[history.Partition]int64
	err = await(bounded, func() error {
		ends, err = r.target.Ends(bounded, cl)
		return err
	})
	if err == nil {
		err = await(bounded, func() error {
			if behind := r.h.SeenTo(groupName, ends); len(behind) > 0 {
				return fmt.Errorf("%d partitions are not fully consumed, including %v", len(behind), behind[0])
			}
			return nil
		})
	}
	if ctx.Err() != nil {
		return errInterrupted
	}
	if err != nil {
		r.violate(history.Stuck, "%v after the producers stopped, the consumer group still lags: %v", limit, err)
		return nil
	}
	r.extra = append(r.extra, r.h.CheckSeen(groupName)...)
	return nil
}

// readWithout stops a node, transfers leadership to the next one, reads all logs and restarts the
// node. done reports that verification has failed.
func (r *runner) readWithout(ctx context.Context, i int) (done bool, err error) {
	alone := len(r.members()) == 1
	if err := r.stop(ctx, i); err != nil {
		return true, err
	}
	if alone {
		if err := r.cluster.Start(ctx, i); err != nil {
			return true, err
		}
	} else {
		members := r.members()
		next := members[(slices.Index(members, i)+1)%len(members)]
		if err := r.lead(ctx, next); err != nil {
			r.opts.Logf("could not transfer all leadership to %s while %s is stopped: %v", r.name(next), r.name(i), err)
		}
	}
	done, err = r.readAll(ctx)
	if err != nil {
		return done, fmt.Errorf("with %s stopped: %w", r.name(i), err)
	}
	if !done && !alone {
		err = r.cluster.Start(ctx, i)
	}
	return done, err
}

// readAll reads all logs and compares them with the history. done reports that verification has
// failed.
func (r *runner) readAll(ctx context.Context) (done bool, err error) {
	bounded, cancel := context.WithTimeout(ctx, readLimit)
	defer cancel()
	logs, err := r.target.Read(bounded)
	if err != nil {
		if ctx.Err() != nil {
			return true, errInterrupted
		}
		r.violate(history.Stuck, "reading all records back: %v", err)
		return true, nil
	}
	r.out.Reads++
	r.out.Read = 0
	for p, log := range logs {
		r.out.Read += len(log)
		r.h.Served(p, log)
	}
	r.out.Maybe = r.h.Indeterminate(logs)
	r.out.Violations = r.h.Check(logs)
	if r.txns != nil {
		wrong, err := r.txns.check(bounded)
		if err != nil && ctx.Err() == nil {
			wrong = append(wrong, history.Violation{Kind: history.Stuck, Detail: fmt.Sprintf("reading committed records: %v", err)})
		}
		r.out.Violations = append(r.out.Violations, wrong...)
	}
	return len(r.out.Violations) > 0, nil
}

// summarize fills in the rest of the report.
func (r *runner) summarize() {
	out := r.out
	out.Counts = r.h.Counts()
	if out.Reads == 0 { // the logs could not be read; violations that clients observed still count
		out.Violations = r.h.Noted()
	}
	if r.keyed != nil {
		out.Keyed = new(r.keyed.h.Counts())
		out.Violations = append(r.keyed.found.take(), out.Violations...)
	}
	out.Violations = append(r.extra, out.Violations...)
	if out.Counts.Acked < r.s.Limits.MinRecords {
		out.Violations = append(out.Violations, history.Violation{
			Kind: history.Unavailable, Detail: fmt.Sprintf("only %d records were acknowledged; limits.min-records requires %d", out.Counts.Acked, r.s.Limits.MinRecords),
		})
	}
	if r.s.Limits.Unrefused {
		for text, n := range r.prod.broken.take() {
			out.Violations = append(out.Violations, history.Violation{Kind: history.Refused, Detail: fmt.Sprintf("%d records: %s", n, text)})
		}
	}
	if out.Violations == nil {
		out.Violations = []history.Violation{}
	}
	if out.Events == nil {
		out.Events = []report.Event{}
	}
	out.Slots, out.Leads = r.line.result()
	out.Limited = r.prod.limited.Load()
	out.Refused = r.prod.refused.take()
	out.Took = time.Since(out.Began).Seconds()
	for i := range r.nodes {
		out.Nodes = append(out.Nodes, r.nodeID(i))
	}
	out.Passed = len(out.Violations) == 0
}
