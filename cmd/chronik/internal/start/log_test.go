package start

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"chronik/internal/tier"
)

// Goal: no text from a client makes a log line long, and each line is still JSON with all
// its fields. Method: long names of characters that JSON writes in different ways.
func TestLogTextsAreShort(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for _, part := range []string{"x", "ä", "\n", "\"", "\\", "\x01", "\xff", "名"} {
		for _, more := range []int{0, 1, 2, 3, 4, 5} {
			var out bytes.Buffer
			log := zerolog.New(shortTexts{&out})
			log.Warn().Str("short", "a\"b\\").Str("name", strings.Repeat("y", more)+strings.Repeat(part, 1<<20)).Int("n", 7).Msg("said")
			require.Less(t, out.Len(), 2*logTextMax)
			var got map[string]any
			require.NoError(t, json.Unmarshal(out.Bytes(), &got), "%q", part)
			require.Contains(t, got["name"], "bytes more")
			delete(got, "name")
			require.Equal(t, map[string]any{"level": "warn", "short": "a\"b\\", "n": 7.0, "message": "said"}, got)
		}
	}
	var out bytes.Buffer
	log := zerolog.New(shortTexts{&out})
	name := strings.Repeat("x", logTextMax)
	log.Warn().Str("name", name).Send()
	require.Contains(t, out.String(), `"`+name+`"`)
}

// Lines are JSON, but a writer must stand anything.
func FuzzCutTexts(f *testing.F) {
	f.Add([]byte(`{"a":"b\"c","d":"\u0000`))
	f.Add([]byte(`"\`))
	f.Fuzz(func(t *testing.T, line []byte) {
		if got := cutTexts(line); len(line) <= logTextMax && !bytes.Equal(got, line) {
			t.Fatalf("%q became %q", line, got)
		}
	})
}
