package partlog

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"chronik/protocol/batch"
	"chronik/wal/vfs"
)

// Goal: the files on disk are what Kafka's tools expect, and change only on
// purpose. Method: testdata/format holds commands and what they print; run
// with -rewrite after a change that is meant.
//
//	open [segment-bytes=N] [index-interval=N] [spill-bytes=N]
//	append partition=N records=N bytes=N ts=N [epoch=N]
//	advance partition=N to=N
//	drop partition=N
//	flush | reopen | crash
//	files          names and sizes
//	hex path       bytes
//	segment path   batches
//	layout partition=N
func TestFormat(t *testing.T) {
	datadriven.Walk(t, "testdata/format", func(t *testing.T, path string) {
		mem := vfs.NewMem(1)
		r := newRig(t, mem, mem)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			return formatCommand(t, r, d)
		})
		if r.s != nil {
			r.s.Close()
		}
	})
}

func formatCommand(t *testing.T, r *rig, d *datadriven.TestData) string {
	arg := func(name string, value int64) int64 {
		d.MaybeScanArgs(t, name, &value)
		return value
	}
	id := uint64(arg("partition", 0))
	switch d.Cmd {
	case "open":
		r.opts = testOptions(r.mem)
		r.opts.SegmentBytes = arg("segment-bytes", 4096)
		r.opts.IndexIntervalBytes = int(arg("index-interval", 256))
		r.opts.SpillBytes = int(arg("spill-bytes", 1024))
		return errorText(r.open())
	case "append":
		if r.live[id] == nil {
			mustCreate(t, r.s, id, 0)
			r.live[id] = &modelLog{}
		}
		b := testBatch(t, int(arg("records", 1)), int(arg("bytes", 1)), arg("ts", 0), 'x')
		mustAppend(t, r.s.Log(id), r.live[id], b, int32(arg("epoch", 0)))
		return fmt.Sprintf("%d bytes, end %d\n", len(b), r.live[id].end)
	case "advance":
		r.advance(id, arg("to", 0))
		return ""
	case "drop":
		r.drop(id)
		return ""
	case "flush":
		return errorText(r.flush())
	case "reopen", "crash":
		if d.Cmd == "crash" {
			r.mem.Crash()
		}
		r.s.Close()
		err := r.open()
		r.replay()
		return errorText(err)
	case "files":
		var out strings.Builder
		for _, path := range listFiles(t, r.mem, r.opts.Dir) {
			info, err := r.mem.Stat(path)
			require.NoError(t, err)
			fmt.Fprintf(&out, "%s %d\n", strings.TrimPrefix(path, r.opts.Dir+"/"), info.Size)
		}
		return out.String()
	case "hex":
		return hexDump(readWhole(t, r.mem, r.opts.Dir+"/"+d.CmdArgs[0].Key))
	case "segment":
		var out strings.Builder
		err := DumpSegment(r.mem, r.opts.Dir+"/"+d.CmdArgs[0].Key, func(pos int64, b batch.Batch) error {
			fmt.Fprintf(&out, "%d: offsets %d-%d epoch %d max timestamp %d, %d bytes, crc %t\n",
				pos, b.BaseOffset(), b.LastOffset(), b.LeaderEpoch(), b.MaxTimestamp(), len(b), b.VerifyCRC())
			return nil
		})
		return out.String() + errorText(err)
	case "layout":
		return layoutText(t, r.s.Log(id))
	}
	t.Fatalf("unknown command %s", d.Cmd)
	return ""
}

func errorText(err error) string {
	if err != nil {
		return err.Error() + "\n"
	}
	return ""
}

// hexDump prints eight bytes a line.
func hexDump(b []byte) string {
	var out strings.Builder
	for i := 0; i < len(b); i += 8 {
		fmt.Fprintf(&out, "%04d: % x\n", i, b[i:min(i+8, len(b))])
	}
	return out.String()
}

func layoutText(t *testing.T, l *Log) string {
	v := l.View()
	f, err := l.loadedFiles(v)
	require.NoError(t, err)
	var out strings.Builder
	fmt.Fprintf(&out, "log [%d, %d) files to %d, %d in memory\n", v.logStart, v.end, v.fileEnd, len(v.tail))
	for _, seg := range f.segs {
		fmt.Fprintf(&out, "segment [%d, %d) %d bytes, sealed %t\n", seg.base, seg.end, seg.size, seg.sealed)
	}
	for i := range f.spill {
		fmt.Fprintf(&out, "spill %d: %s, %d bytes\n", f.spill[i].file.seq, f.spill[i].String(), f.spill[i].len)
	}
	return out.String()
}

// Goal: DumpSegment stops where the file is damaged, returns the caller's
// error, and a missing file's.
func TestDumpSegmentErrors(t *testing.T) {
	mem, m := segmentFixture(t)
	stop := errors.New("stop")
	n := 0
	err := DumpSegment(mem, fixtureStem+logSuffix, func(int64, batch.Batch) error {
		if n++; n == 3 {
			return stop
		}
		return nil
	})
	if !errors.Is(err, stop) || n != 3 {
		t.Fatalf("%v after %d", err, n)
	}
	flipBit(t, mem, fixtureStem+logSuffix, int64(len(m.batches[0]))+3, 1)
	n = 0
	err = DumpSegment(mem, fixtureStem+logSuffix, func(int64, batch.Batch) error { n++; return nil })
	if c := isCorruption(err); c == nil || c.Offset != int64(len(m.batches[0])) || n != 1 {
		t.Fatalf("%v after %d", err, n)
	}
	if err := DumpSegment(mem, "/none", nil); !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
}
