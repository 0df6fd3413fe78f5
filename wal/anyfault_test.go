package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"chronik/wal/vfs"
)

// anyFault is what the tests of this file break: each kind of operation by each of errs.
var anyFault = []struct {
	name string
	op   vfs.Op
	// harmless tells that one refusal ends no log: nothing was promised on what it hits. A
	// write or an fsync may be that of a record (R12).
	harmless bool
}{
	{"create", vfs.OpCreate, true},
	{"open", vfs.OpOpen, true},
	{"remove", vfs.OpRemove, true},
	{"rename", vfs.OpRename, true},
	{"stat", vfs.OpStat, true},
	{"sync directory", vfs.OpSyncDir, true},
	{"disk usage", vfs.OpDiskUsage, true},
	{"preallocate", vfs.OpPreallocate, true},
	{"read", vfs.OpRead, true},
	{"write", vfs.OpWrite, false},
	{"sync", vfs.OpSync, false},
}

var errs = []struct {
	name string
	rule vfs.Rule
}{
	{"EIO", vfs.Rule{Err: syscall.EIO}},
	{"ENOSPC", vfs.Rule{Err: syscall.ENOSPC}},
	{"EDQUOT", vfs.Rule{Err: syscall.EDQUOT}},
	{"short", vfs.Rule{Err: syscall.EIO, Torn: true, DropDirty: true}},
	{"hang", vfs.Rule{}},
}

// Goal: whatever one operation of the disk does, the log loses nothing that was
// acknowledged, ends only if it has to, with that error, and never waits for ever. Method:
// random histories in which an operation of each kind fails in each way, early or late.
// After the power fails, too, the log must hold what the model says.
func TestR12AnyOperationMayFail(t *testing.T) {
	for _, op := range anyFault {
		t.Run(op.name, func(t *testing.T) {
			t.Parallel()
			for _, e := range errs {
				rule := e.rule
				rule.Ops, rule.Times = op.op, 1
				ended, fired := 0, 0
				for nth := 1; nth < 200; nth += 1 + nth/2 {
					rule.Nth = nth
					if e.name == "hang" {
						rule.Hang = make(chan struct{})
					}
					err, hit := breakOnce(t, rule, uint64(nth), fmt.Sprintf("%s, %d", e.name, nth))
					if !hit {
						break
					}
					if fired++; err == nil {
						continue
					}
					ended++
					require.True(t, errors.Is(err, rule.Err) || e.name == "hang" && errors.Is(err, ErrDiskHung), "%s: %v", e.name, err)
					require.False(t, op.harmless && e.name != "hang", "%s, %d: %v", e.name, nth, err)
				}
				require.Positive(t, fired, "%s has hit nothing", e.name)
				t.Logf("%s: %d of %d ended the log", e.name, ended, fired)
			}
		})
	}
}

// breakOnce runs a history with one fault. It returns what ended the log, if anything did, and
// if the fault has hit.
func breakOnce(t *testing.T, rule vfs.Rule, seed uint64, what string) (ended error, hit bool) {
	t.Helper()
	mem := newMem(t)
	fault := vfs.NewFault(mem)
	opts := crashOptions(fault)
	opts.DiskCheckInterval, opts.FsyncLimit = time.Millisecond, 40*time.Millisecond
	if rule.Hang == nil {
		opts.FsyncLimit = time.Minute // the machine may be busy
	} else {
		// The disk answers in the end: it may be one of the calls that reads, and those wait.
		defer time.AfterFunc(5*opts.FsyncLimit, func() { close(rule.Hang) }).Stop()
	}
	var f fatals
	opts.OnFatal = f.on
	s := mustOpen(t, opts)
	injected := fault.Inject(rule)
	if rule.Ops == vfs.OpDiskUsage && rule.Nth == 1 {
		<-injected.Reached() // no call waits for that look, and the history may be over before it
	}
	m, rng := newModel(), rand.New(rand.NewPCG(seed, 3))
	var underWay []func(*model)
	for range 100 {
		c := randomCall(rng, m, 2000)
		err := c.run(s)
		if ended = s.fail.get(); ended != nil {
			underWay = c.steps
			break
		}
		if err != nil {
			require.ErrorIs(t, err, rule.Err, what) // of the call's own use of the disk
			continue
		}
		for _, step := range c.steps {
			step(m)
		}
	}
	if ended == nil && rule.Hang == nil && m.difference(s, false) != "" {
		require.Empty(t, m.difference(s, false), "%s: the second time nothing is refused", what)
	}
	err := s.Close()
	require.Equal(t, s.fail.get(), err, what)
	if ended == nil {
		ended = err
	}
	_, diskFull := errors.AsType[*DiskFullError](ended)
	require.EqualValues(t, f.n.Load() > 0, ended != nil && !diskFull, what)
	fault.Crash()
	mem.Crash()
	s = mustOpen(t, crashOptions(mem))
	require.Empty(t, matches(s, m, underWay), what)
	require.NoError(t, s.Close(), what)
	return ended, injected.Fired() > 0
}
