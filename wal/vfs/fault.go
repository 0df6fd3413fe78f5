package vfs

import (
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// Op is a set of kinds of operations.
type Op uint32

// The kinds of operations that [Fault] counts and rules match.
const (
	OpCreate Op = 1 << iota
	OpOpen      // Open and OpenReadWrite
	OpRemove    // Remove and RemoveAll
	OpRename
	OpLink
	OpMkdir
	OpList
	OpStat // Stat and File.Size
	OpSyncDir
	OpLock
	OpDiskUsage
	OpRead
	OpWrite // WriteAt and WritevAt
	OpTruncate
	OpPreallocate
	OpSync
	OpClose

	// OpMutating holds what can change the disk or make a change durable:
	// the operations between which a crash makes a difference.
	OpMutating = OpCreate | OpRemove | OpRename | OpLink | OpMkdir | OpSyncDir | OpLock |
		OpWrite | OpTruncate | OpPreallocate | OpSync
)

// opNames are those that errors of the os package give to the operations.
var opNames = map[Op]string{
	OpCreate: "open", OpOpen: "open", OpRemove: "remove", OpRename: "rename", OpLink: "link", OpMkdir: "mkdir", OpList: "readdir", OpStat: "stat",
	OpSyncDir: "sync", OpLock: "lock", OpDiskUsage: "statfs", OpRead: "read", OpWrite: "write", OpTruncate: "truncate",
	OpPreallocate: "fallocate", OpSync: "sync", OpClose: "close",
}

// Rule describes a fault: which operations it matches and what happens to them. Its fields take
// effect in this order: wait for Hang, call Sleep, write a part (Torn) or lose data (DropDirty),
// return Err. Without Err, the operation runs after the wait.
type Rule struct {
	Ops         Op            // kinds of operations; 0 means all
	Dir         string        // only what lies below this directory; empty means everything
	Path        string        // path.Match pattern for the whole path or the base name; empty means all. A rename matches by either name
	Nth         int           // fires from the nth match on, counted from 1; 0 means 1
	Times       int           // how often it fires; 0 means no limit
	Probability float64       // chance of each firing, drawn by the seed; 0 means always
	Hang        chan struct{} // the operation waits until this is closed
	Sleep       func()        // called before the operation, to make it slow
	Err         error         // returned instead of running the operation
	Torn        bool          // OpWrite: a random prefix is written before Err is returned
	DropDirty   bool          // OpSync: with Err, what was not synced is lost, as on Linux: a later Sync succeeds without it. Needs Mem below
	FlipBit     bool          // OpRead: one random bit of what was read is wrong
	NoSpace     bool          // OpDiskUsage: nothing may be written any more
}

// Injected is an active rule.
type Injected struct {
	fault *Fault
	rule  Rule

	// Guarded by fault.mu.
	matched int
	fired   int
	first   chan struct{}
}

// Fault is a file system for fault injection. It forwards operations to the inner file system,
// counts them and lets rules change their behavior. All methods are goroutine-safe.
type Fault struct {
	inner FS

	mu      sync.Mutex
	rng     *rand.Rand
	rules   []*Injected
	counts  map[Op]int
	steps   int // mutating operations so far
	crashAt int // 0: never
	crashed bool
	running int        // operations inside inner
	idle    *sync.Cond // running became 0
}

var _ FS = (*Fault)(nil)

// NewFault returns inner without any fault yet.
func NewFault(inner FS) *Fault {
	f := &Fault{inner: inner, counts: make(map[Op]int)}
	f.idle = sync.NewCond(&f.mu)
	f.Reseed(0)
	return f
}

// Reseed restarts the random choices of the rules.
func (f *Fault) Reseed(seed uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rng = rand.New(rand.NewPCG(seed, 1))
}

// Inject activates a rule after the existing ones. The first rule that fires applies.
func (f *Fault) Inject(rule Rule) *Injected {
	f.mu.Lock()
	defer f.mu.Unlock()
	injected := &Injected{fault: f, rule: rule, first: make(chan struct{})}
	f.rules = append(f.rules, injected)
	return injected
}

// Remove deactivates the rule. Operations that already hang in it keep hanging.
func (i *Injected) Remove() {
	i.fault.mu.Lock()
	defer i.fault.mu.Unlock()
	for at, rule := range i.fault.rules {
		if rule == i {
			i.fault.rules = append(i.fault.rules[:at:at], i.fault.rules[at+1:]...)
			return
		}
	}
}

// Fired returns how many operations the rule has hit.
func (i *Injected) Fired() int {
	i.fault.mu.Lock()
	defer i.fault.mu.Unlock()
	return i.fired
}

// Reached is closed when the rule hits its first operation, before that
// operation hangs or sleeps.
func (i *Injected) Reached() <-chan struct{} { return i.first }

// CrashAt makes the kth mutating operation from now (counted from 1), and all later operations,
// return [ErrCrashed] without any effect. 0 means never. A crash test runs its workload with k = 1,
// 2, ... until it completes; each time, it crashes the underlying Mem and opens it without the
// Fault.
func (f *Fault) CrashAt(k int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.crashAt = 0
	if k > 0 {
		f.crashAt = f.steps + k
	}
	f.crashed = false
}

// Crash makes all operations return [ErrCrashed] from now on, including those that currently hang,
// and returns when none is left in the inner file system. A test whose subject has its own
// goroutines calls it before Mem.Crash, so that none of them touches the disk after the crash.
func (f *Fault) Crash() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.crashed = true
	for f.running > 0 {
		f.idle.Wait()
	}
}

// Crashed reports whether the crash point was reached.
func (f *Fault) Crashed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.crashed
}

// Count returns how many operations of the given kinds were started.
func (f *Fault) Count(ops Op) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	total := 0
	for op, n := range f.counts {
		if op&ops != 0 {
			total += n
		}
	}
	return total
}

// do runs an operation, unless a rule or a crash prevents it.
func (f *Fault) do(op Op, call func() error, paths ...string) error {
	v := f.before(op, paths...)
	if v.dead {
		return v.err
	}
	defer f.after()
	if v.err != nil {
		return v.err
	}
	return call()
}

// wait releases the lock while a rule delays an operation. Sleep may panic.
func (f *Fault) wait(rule *Rule) {
	f.mu.Unlock()
	defer f.mu.Lock()
	if rule.Hang != nil {
		<-rule.Hang
	}
	if rule.Sleep != nil {
		rule.Sleep()
	}
}

// before counts an operation, applies crashes and delays, and returns the verdict for the operation
// itself. Unless the verdict is dead, the caller must call after.
func (f *Fault) before(op Op, paths ...string) verdict {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts[op]++
	if op&OpMutating != 0 {
		f.steps++
		if f.crashAt != 0 && f.steps >= f.crashAt {
			f.crashed = true
		}
	}
	var rule Rule
	if !f.crashed {
		rule = f.match(op, paths)
		f.wait(&rule)
	}
	if f.crashed {
		return verdict{dead: true, err: pathError("crashed", paths[0], ErrCrashed)}
	}
	f.running++
	v := verdict{torn: rule.Torn, dropDirty: rule.DropDirty, flipBit: rule.FlipBit, noSpace: rule.NoSpace}
	if rule.Err != nil {
		v.err = pathError(opNames[op], paths[0], rule.Err)
	}
	return v
}

func (f *Fault) after() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.running--
	if f.running == 0 {
		f.idle.Broadcast()
	}
}

// verdict is what a rule does to an operation, once it has waited.
type verdict struct {
	dead      bool // the machine is off
	err       error
	torn      bool
	dropDirty bool
	flipBit   bool
	noSpace   bool
}

// match returns the rule that fires, or one that does nothing.
func (f *Fault) match(op Op, paths []string) Rule {
	for _, i := range f.rules {
		rule := i.rule
		if rule.Ops != 0 && rule.Ops&op == 0 || !matchDir(rule.Dir, paths) || !matchPaths(rule.Path, paths) {
			continue
		}
		i.matched++
		if i.matched < rule.Nth || rule.Times > 0 && i.fired >= rule.Times {
			continue
		}
		if rule.Probability > 0 && f.rng.Float64() >= rule.Probability {
			continue
		}
		i.fired++
		if i.fired == 1 {
			close(i.first)
		}
		return rule
	}
	return Rule{}
}

// matchPaths reports whether one of paths matches. A malformed pattern matches
// nothing.
func matchPaths(pattern string, paths []string) bool {
	if pattern == "" {
		return true
	}
	for _, p := range paths {
		if ok, _ := filepath.Match(pattern, p); ok {
			return true
		}
		if ok, _ := filepath.Match(pattern, filepath.Base(p)); ok {
			return true
		}
	}
	return false
}

// matchDir reports whether one of paths is dir or lies below it.
func matchDir(dir string, paths []string) bool {
	if dir == "" {
		return true
	}
	for _, p := range paths {
		if rest, ok := strings.CutPrefix(filepath.Clean(p), filepath.Clean(dir)); ok && (rest == "" || os.IsPathSeparator(rest[0])) {
			return true
		}
	}
	return false
}

// intN returns a random number in [0, n).
func (f *Fault) intN(n int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rng.IntN(n)
}

// Create implements [FS].
func (f *Fault) Create(name string) (File, error) {
	return f.open(OpCreate, name, f.inner.Create)
}

// Open implements [FS].
func (f *Fault) Open(name string) (File, error) {
	return f.open(OpOpen, name, f.inner.Open)
}

// OpenReadWrite implements [FS].
func (f *Fault) OpenReadWrite(name string) (File, error) {
	return f.open(OpOpen, name, f.inner.OpenReadWrite)
}

func (f *Fault) open(op Op, name string, open func(string) (File, error)) (file File, err error) {
	err = f.do(op, func() error {
		inner, err := open(name)
		file = &faultFile{fs: f, inner: inner}
		return err
	}, name)
	if err != nil {
		return nil, err
	}
	return file, nil
}

// Remove implements [FS].
func (f *Fault) Remove(name string) error {
	return f.do(OpRemove, func() error { return f.inner.Remove(name) }, name)
}

// RemoveAll implements [FS].
func (f *Fault) RemoveAll(name string) error {
	return f.do(OpRemove, func() error { return f.inner.RemoveAll(name) }, name)
}

// Rename implements [FS].
func (f *Fault) Rename(oldname, newname string) error {
	return f.do(OpRename, func() error { return f.inner.Rename(oldname, newname) }, oldname, newname)
}

// Link implements [FS].
func (f *Fault) Link(oldname, newname string) error {
	return f.do(OpLink, func() error { return f.inner.Link(oldname, newname) }, oldname, newname)
}

// MkdirAll implements [FS].
func (f *Fault) MkdirAll(dir string) error {
	return f.do(OpMkdir, func() error { return f.inner.MkdirAll(dir) }, dir)
}

// List implements [FS].
func (f *Fault) List(dir string) (names []string, err error) {
	err = f.do(OpList, func() (err error) {
		names, err = f.inner.List(dir)
		return err
	}, dir)
	return names, err
}

// Stat implements [FS].
func (f *Fault) Stat(name string) (info FileInfo, err error) {
	err = f.do(OpStat, func() (err error) {
		info, err = f.inner.Stat(name)
		return err
	}, name)
	return info, err
}

// SyncDir implements [FS].
func (f *Fault) SyncDir(dir string) error {
	return f.do(OpSyncDir, func() error { return f.inner.SyncDir(dir) }, dir)
}

// Lock implements [FS].
func (f *Fault) Lock(name string) (lock io.Closer, err error) {
	err = f.do(OpLock, func() (err error) {
		lock, err = f.inner.Lock(name)
		return err
	}, name)
	return lock, err
}

// DiskUsage implements [FS].
func (f *Fault) DiskUsage(path string) (DiskUsage, error) {
	v := f.before(OpDiskUsage, path)
	if v.dead {
		return DiskUsage{}, v.err
	}
	defer f.after()
	if v.err != nil {
		return DiskUsage{}, v.err
	}
	usage, err := f.inner.DiskUsage(path)
	if v.noSpace {
		usage.AvailBytes = 0
	}
	return usage, err
}
