package bench

import (
	"bytes"
	"encoding/json"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/bench/report"
)

// Goal: the line of progress is replaced, and gone at the end.
func TestBenchProgress(t *testing.T) {
	var out bytes.Buffer
	p := newBenchProgress(&out, true)
	p.say("step")
	p.tick(report.Tick{Second: 1, RecordsPerSecond: 1_234_567, ServerRSSMB: 10, Measured: true})
	p.tick(report.Tick{Second: 2})
	p.end()
	require.Regexp(t, regexp.MustCompile(`^step\n\r   1s  1,234,567 records/s .*10 MB\r   2s .*\(not measured\) *\r *\r$`), out.String())
	raw, err := json.Marshal(report.Tick{})
	require.NoError(t, err)
	require.Contains(t, string(raw), "records_per_second")
}
