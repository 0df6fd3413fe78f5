package broker

import (
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"testing"
)

// TestMain lets more tests run at once than there are processors: most of the
// time they wait for elections and timers. -parallel on the command line counts.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	// Disks in memory are most of the heap: without this it would hold as much garbage again.
	debug.SetGCPercent(50)
	os.Exit(m.Run())
}
