package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"chronik/internal/process"
)

// stopLimit is how long a peer may take to stop before it is killed.
const stopLimit = 30 * time.Second

// daemon is a process of Kafka or NATS. It has its own process group, so that Ctrl-C does not reach
// it before this program stops it.
type daemon struct {
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

// startDaemon starts a process whose output goes to a file in dir.
func startDaemon(dir, name string, args ...string) (*daemon, error) {
	d := &daemon{cmd: exec.Command(args[0], args[1:]...), log: filepath.Join(dir, name+".log"), exited: make(chan struct{})}
	out, err := os.Create(d.log)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	d.cmd.Stdout, d.cmd.Stderr, d.cmd.Dir = out, out, dir
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := d.cmd.Start(); err != nil {
		return nil, err
	}
	go func() {
		d.cmd.Wait() //nolint:errcheck // how it ended stands in its log
		close(d.exited)
	}()
	return d, nil
}

func (d *daemon) pid() int { return d.cmd.Process.Pid }

// stop sends SIGTERM, and SIGKILL after stopLimit.
func (d *daemon) stop() {
	syscall.Kill(-d.pid(), syscall.SIGTERM) //nolint:errcheck // it may be gone
	select {
	case <-d.exited:
	case <-time.After(stopLimit):
		syscall.Kill(-d.pid(), syscall.SIGKILL) //nolint:errcheck // it may be gone
		<-d.exited
	}
}

// ended returns an error with the log tail of a process that has exited.
func (d *daemon) ended() error {
	raw, err := os.ReadFile(d.log)
	if err != nil {
		return err
	}
	const tail = 2000
	return fmt.Errorf("%s exited unexpectedly: %s", filepath.Base(d.cmd.Path), raw[max(0, len(raw)-tail):])
}

// daemons are the processes of one cluster, and the directory with its data.
type daemons struct {
	dir string
	all []*daemon
}

// startCluster makes a directory below work, reserves a client and a cluster address for each node,
// and calls start, which adds the daemons to ds and waits for them. A failure leaves nothing behind.
func startCluster(work, name string, nodes int, start func(ds *daemons, s *server, cluster []string) error) (*server, error) {
	addrs, err := freePorts(2 * nodes)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(work, name+"-")
	if err != nil {
		return nil, err
	}
	ds := &daemons{dir: dir}
	s := &server{bootstrap: addrs[:nodes], pids: ds.pids, close: ds.close}
	if err := start(ds, s, addrs[nodes:]); err != nil {
		return nil, errors.Join(err, ds.close())
	}
	return s, nil
}

// pids returns the processes.
func (ds *daemons) pids() []int {
	var pids []int
	for _, d := range ds.all {
		pids = append(pids, d.pid())
	}
	return pids
}

// close stops all processes and removes their data.
func (ds *daemons) close() error {
	var wg sync.WaitGroup
	for _, d := range ds.all {
		wg.Go(d.stop)
	}
	wg.Wait()
	return os.RemoveAll(ds.dir)
}

// await calls ready until it returns nil, a process ends, or the time is up.
func (ds *daemons) await(ctx context.Context, ready func(context.Context) error) error {
	const limit, pause = 2 * time.Minute, 200 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		for _, d := range ds.all {
			select {
			case <-d.exited:
				return d.ended()
			default:
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("not ready: %w", errors.Join(context.Cause(ctx), err))
		case <-time.After(pause):
		}
	}
}

// freePorts returns unused loopback addresses.
func freePorts(n int) ([]string, error) {
	var addrs []string
	for range n {
		addr, err := process.FreeAddr()
		if err != nil {
			return nil, err
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

// command runs a command to its end and returns what it printed.
func command(ctx context.Context, dir string, args ...string) (string, error) {
	c := exec.CommandContext(ctx, args[0], args[1:]...)
	c.Dir = dir
	var errOut strings.Builder
	c.Stderr = &errOut
	out, err := c.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", strings.Join(args[:min(len(args), 4)], " "), err, out, errOut.String())
	}
	return string(out), nil
}
