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

// Options say how a node is started.
type Options struct {
	// Command starts the program: its path, or a command in front of it (such
	// as one that enters a network namespace) and the path.
	Command []string
	// Flags of "start".
	Flags []string
}

// Node is a running node. Methods may be called from any goroutine.
type Node struct {
	cmd    *exec.Cmd
	ready  chan struct{} // closed when the process says that it serves
	exited chan struct{} // closed when the process is gone
	log    tail
	err    error             // of Wait; valid once exited is closed
	facts  map[string]string // of the ready line; valid once ready is closed
}

// Start starts a process. It is killed when ctx ends.
func Start(ctx context.Context, opts Options) (*Node, error) {
	args := append(append([]string{}, opts.Command[1:]...), "start", "--log-format", "json")
	n := &Node{
		cmd:   exec.CommandContext(ctx, opts.Command[0], append(args, opts.Flags...)...),
		ready: make(chan struct{}), exited: make(chan struct{}),
	}
	n.cmd.SysProcAttr = ownGroup()
	stdout, err := n.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	n.cmd.Cancel = func() error {
		n.killGroup()
		return nil
	}
	n.log.began = make(chan struct{})
	n.cmd.Stderr = &n.log
	if err := n.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", opts.Command[0], err)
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

// parseReady returns the facts of a ready line, such as kafka=127.0.0.1:9092,
// or nil if it is another line.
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

// AwaitReady waits until the process serves clients. It fails if the process
// ends before.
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

// Pid returns the process's number.
func (n *Node) Pid() int { return n.cmd.Process.Pid }

// Exited is closed when the process is gone.
func (n *Node) Exited() <-chan struct{} { return n.exited }

// Running tells if the process is not gone.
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

// Ended returns the error for a process that ended by itself; it must be gone.
func (n *Node) Ended() error {
	err := n.err
	if err == nil {
		err = errors.New("exit status 0")
	}
	return fmt.Errorf("the node exited unexpectedly: %w\n%s", err, n.log.String())
}

// Kill ends the process with SIGKILL and waits until it is gone. It fails if
// the process had ended by itself before.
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

// endedBy tells if a signal ended the process, which must be gone.
func (n *Node) endedBy(s syscall.Signal) bool {
	e, ok := errors.AsType[*exec.ExitError](n.err)
	if !ok {
		return false
	}
	status, ok := e.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == s
}

// Stop ends the process with SIGTERM and waits until it is gone.
func (n *Node) Stop(ctx context.Context) error {
	n.signal(syscall.SIGTERM)
	select {
	case <-n.exited:
		if n.err != nil && (n.isReady() || !n.endedBy(syscall.SIGTERM)) { // it may not have listened to signals yet
			return fmt.Errorf("graceful shutdown: %w\n%s", n.err, n.log.String())
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("graceful shutdown: %w\n%s", ctx.Err(), n.log.String())
	}
}

// Reload has the process read its certificates and keys again, as soon as it has said anything:
// the signal ends a process that does not listen to it yet.
func (n *Node) Reload() {
	go func() {
		select {
		case <-n.log.began:
			n.signal(syscall.SIGHUP)
		case <-n.exited:
		}
	}()
}

// signal sends a signal. The process may have ended meanwhile, which its exit
// status tells.
func (n *Node) signal(s syscall.Signal) { _ = n.cmd.Process.Signal(s) }

// tail keeps the end of what is written to it.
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
