package storage_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/actors/broker/brokertest"
	"chronik/internal/tier"
	"chronik/wal/vfs"
)

// Goal: a node whose first start was interrupted at any moment starts: there is nothing yet that could be damaged.
// Method: copies of its disk from before each operation that changes it, in turn as a killed process leaves them and as
// a power failure does, and a start on each.
func TestFirstStartMayEndAtAnyMoment(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	disk := vfs.NewMem(1)
	fault := vfs.NewFault(disk)
	moments := recordMoments(disk, fault)
	b := brokertest.Start(t, brokertest.OnFS(fault))
	all := moments()
	brokertest.Stop(t, b)
	startEach(t, all, func(disk vfs.FS) broker.Config { return broker.Config{FS: disk} })
}

// recordMoments copies a disk before each operation that changes it, until it is asked for the copies.
func recordMoments(disk *vfs.Mem, fault *vfs.Fault) func() []*vfs.Mem {
	var mu sync.Mutex
	var all []*vfs.Mem
	rule := fault.Inject(vfs.Rule{Ops: vfs.OpMutating, Sleep: func() {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, disk.Clone())
	}})
	return func() []*vfs.Mem {
		rule.Remove()
		mu.Lock()
		defer mu.Unlock()
		return all
	}
}

// startEach starts a node on each disk after its end. Most of the time the nodes wait, so some start at once.
func startEach(t *testing.T, disks []*vfs.Mem, config func(vfs.FS) broker.Config) {
	t.Helper()
	require.Greater(t, len(disks), 100)
	ends := []func(*vfs.Mem){(*vfs.Mem).Kill, (*vfs.Mem).CrashTorn, (*vfs.Mem).Crash}
	turns := make(chan struct{}, 2)
	var wg sync.WaitGroup
	for i, disk := range disks {
		disks[i] = nil // a node fills its disk with log files: 100 at once need gigabytes
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			disk.Reseed(uint64(i))
			ends[i%len(ends)](disk)
			if err := startOnce(t.Context(), config(disk)); err != nil {
				t.Errorf("ended before operation %d of %d: %v", i+1, len(disks), err)
			}
		})
	}
	wg.Wait()
}

// startOnce starts a node and stops it, and tells what was in the way.
func startOnce(ctx context.Context, cfg broker.Config) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, tier.Timeout)
	defer cancel()
	cfg.DataDir, cfg.Logger = "/data", zerolog.Nop()
	brokertest.OnFreePorts(&cfg)
	b, err := broker.Start(ctx, cfg)
	if err != nil {
		return err
	}
	return b.Close(ctx)
}

// Goal: a start that fails since another process has a port leaves a new data directory as it was, and says so if that
// process runs on the same directory.
func TestTakenPortLeavesNewDirectoryAlone(t *testing.T) {
	t.Parallel()
	empty := t.TempDir()
	missing := filepath.Join(empty, "new")
	home := t.TempDir()
	b := brokertest.Start(t, brokertest.OnFS(vfs.OS()), func(cfg *broker.Config) { cfg.DataDir = home })
	defer brokertest.Stop(t, b)
	used := brokertest.Config(t, brokertest.Quiet)
	used.KafkaAddr = b.Addrs().Kafka
	for _, dir := range []string{missing, empty} {
		used.DataDir = dir
		_, err := broker.Start(t.Context(), used)
		_, taken := errors.AsType[*broker.PortError](err)
		require.True(t, taken, err)
		left, err := os.ReadDir(empty)
		require.NoError(t, err)
		require.Empty(t, left)
	}
	used.DataDir = home
	_, err := broker.Start(t.Context(), used)
	require.ErrorIs(t, err, broker.ErrDataDirInUse)
}
