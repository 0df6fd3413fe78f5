package process

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"syscall"
)

// Options configure one node.
type Options struct {
	// Command is the path of the binary, optionally preceded by a wrapper such as "ip netns exec
	// NAME".
	Command []string
	// Flags are the flags of "chronik start".
	Flags []string
}

// Node is a running node. Methods may be called from any goroutine.
type Node struct {
	cmd    *exec.Cmd
	ready  chan struct{} // closed when the ready line has been read
	exited chan struct{} // closed when the process has exited
	log    tail
	err    error             // of Wait; valid once exited is closed
	facts  map[string]string // of the ready line; valid once ready is closed
}

// Start starts a node without waiting for it. The node is killed when ctx is canceled.
func Start(ctx context.Context, opts Options) (*Node, error) {
	args := append(append([]string{}, opts.Command[1:]...), "start", "--log-format", "json")
	return StartCommand(exec.CommandContext(ctx, opts.Command[0], append(args, opts.Flags...)...))
}

// StartCommand is like [Start] for a command from exec.CommandContext. If the caller has set
// cmd.Stdout, the ready line is not read. If it has set cmd.Stderr, no log is kept and
// [Node.Reload] has no effect.
func StartCommand(cmd *exec.Cmd) (n *Node, err error) {
	n = &Node{cmd: cmd, ready: make(chan struct{}), exited: make(chan struct{})}
	n.cmd.SysProcAttr = ownGroup()
	var stdout io.Reader = strings.NewReader("")
	if cmd.Stdout == nil {
		if stdout, err = cmd.StdoutPipe(); err != nil {
			return nil, err
		}
	}
	n.cmd.Cancel = func() error {
		n.killGroup()
		return nil
	}
	n.log.began = make(chan struct{})
	if cmd.Stderr == nil {
		cmd.Stderr = &n.log
	}
	if err := n.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", cmd.Args[0], err)
	}
	go n.watch(stdout)
	return n, nil
}

func (n *Node) watch(stdout io.Reader) {
	lines := bufio.NewScanner(stdout)
	for lines.Scan() {
		if n.facts == nil {
			if n.facts = parseReady(lines.Text()); n.facts != nil {
				close(n.ready)
			}
		}
	}
	n.err = n.cmd.Wait()
	close(n.exited)
}

// parseReady returns the fields of a ready line, such as kafka=127.0.0.1:9092, or nil for any other
// line.
func parseReady(line string) map[string]string {
	rest, ok := strings.CutPrefix(line, "chronik ready ")
	if !ok {
		return nil
	}
	facts := make(map[string]string)
	for word := range strings.FieldsSeq(rest) {
		if key, value, ok := strings.Cut(word, "="); ok {
			facts[key] = value
		}
	}
	return facts
}

// AwaitReady waits for the ready line. It fails if the process exits first.
func (n *Node) AwaitReady(ctx context.Context) error {
	select {
	case <-n.ready:
		return nil
	case <-n.exited:
		return n.Ended()
	case <-ctx.Done():
		return fmt.Errorf("the node is not ready: %w\n%s", ctx.Err(), n.log.String())
	}
}

// Fact returns a value of the ready line, such as that of "kafka". It is empty
// before the node is ready.
func (n *Node) Fact(key string) string {
	if !n.isReady() {
		return ""
	}
	return n.facts[key]
}

func (n *Node) isReady() bool {
	select {
	case <-n.ready:
		return true
	default:
		return false
	}
}

// Pid returns the process ID.
func (n *Node) Pid() int { return n.cmd.Process.Pid }

// Exited returns a channel that is closed when the process has exited.
func (n *Node) Exited() <-chan struct{} { return n.exited }

// Wait waits for the exit and returns the exit code, or -1 if a signal ended the process.
func (n *Node) Wait() int {
	<-n.exited
	return n.cmd.ProcessState.ExitCode()
}

// Running reports whether the process has not exited.
func (n *Node) Running() bool {
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// Log returns the end of what the process has logged.
func (n *Node) Log() string { return n.log.String() }

// Ended returns an error with the exit status and log tail. The process must have exited.
func (n *Node) Ended() error {
	err := n.err
	if err == nil {
		err = errors.New("exit status 0")
	}
	return fmt.Errorf("the node exited unexpectedly: %w\n%s", err, n.log.String())
}

// Kill sends SIGKILL and waits for the exit. It fails if the process had already exited.
func (n *Node) Kill() error {
	if !n.Running() {
		return n.Ended()
	}
	n.killGroup()
	<-n.exited
	if n.endedBy(syscall.SIGKILL) {
		return nil
	}
	return n.Ended()
}

// endedBy reports whether signal s terminated the process, which must have exited.
func (n *Node) endedBy(s syscall.Signal) bool {
	e, ok := errors.AsType[*exec.ExitError](n.err)
	if !ok {
		return false
	}
	status, ok := e.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == s
}

// Stop sends SIGTERM and waits for the exit. It fails if the shutdown was not clean.
func (n *Node) Stop(ctx context.Context) error {
	n.signal(syscall.SIGTERM)
	select {
	case <-n.exited:
		if n.err != nil && (n.isReady() || !n.endedBy(syscall.SIGTERM)) { // before it is ready, it may have no signal handler
			return fmt.Errorf("graceful shutdown: %w\n%s", n.err, n.log.String())
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("graceful shutdown: %w\n%s", ctx.Err(), n.log.String())
	}
}

// Reload sends SIGHUP, which reloads certificates and keys. It waits in the background for the
// first log output, because the signal would kill a process that has no handler yet.
func (n *Node) Reload() {
	go func() {
		select {
		case <-n.log.began:
			n.signal(syscall.SIGHUP)
		case <-n.exited:
		}
	}()
}

// Signal sends s to the process. It fails if the process has exited.
func (n *Node) Signal(s syscall.Signal) error { return n.cmd.Process.Signal(s) }

// signal ignores errors: if the process has exited, Wait reports it.
func (n *Node) signal(s syscall.Signal) { _ = n.Signal(s) }

// tail keeps at least the last tailBytes written to it.
type tail struct {
	mu    sync.Mutex
	buf   []byte
	began chan struct{} // closed when something is written
}

const tailBytes = 64 << 10

// Write implements io.Writer.
func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.buf) == 0 && t.began != nil {
		close(t.began)
	}
	t.buf = append(t.buf, p...)
	if len(t.buf) > 2*tailBytes {
		t.buf = append([]byte(nil), t.buf[len(t.buf)-tailBytes:]...)
	}
	return len(p), nil
}

// String returns what is kept.
func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.buf)
}
