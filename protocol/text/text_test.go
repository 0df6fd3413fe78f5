package text_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"chronik/protocol/text"
)

// reads checks a reader: what each text means, and what has no plain meaning.
func reads[T any](t *testing.T, read func(string) (T, error), want map[string]T, wrong ...string) {
	t.Helper()
	for in, want := range want {
		got, err := read(in)
		require.NoError(t, err, "%q", in)
		require.Equal(t, want, got, "%q", in)
	}
	for _, in := range wrong {
		got, err := read(in)
		require.Error(t, err, "%q became %v", in, got)
		require.Contains(t, err.Error(), strings.Trim(strconv.Quote(in), `"`))
	}
}

func TestWord(t *testing.T) {
	t.Parallel()
	reads(t, text.Word, map[string]string{
		"north": "north", " north\r": "north", "north\r\n": "north", `"north"`: "north", "'north'": "north", "“north”": "north",
		"": "", `""`: "", "a b": "a b", "'s-Hertogenbosch": "'s-Hertogenbosch", "Zürich": "Zürich", "\ufeffnorth": "north", "1.10": "1.10",
	}, `"north`, `north"`, "no\x1brth", "no\nrth")
}

func TestList(t *testing.T) {
	t.Parallel()
	reads(t, text.List, map[string][]string{
		"a:1,b:2": {"a:1", "b:2"}, "a:1, b:2\r": {"a:1", "b:2"}, "a:1 b:2": {"a:1", "b:2"}, "a:1;b:2;": {"a:1", "b:2"}, "a:1\nb:2\n": {"a:1", "b:2"},
		`"a:1,b:2"`: {"a:1", "b:2"}, `"a:1", "b:2"`: {"a:1", "b:2"}, "": nil, " , ": nil, "[::1]:9193": {"[::1]:9193"},
	}, `b"`)
}

func TestBool(t *testing.T) {
	t.Parallel()
	reads(t, text.Bool, map[string]bool{
		"true": true, "True": true, "TRUE": true, "yes": true, "on": true, "1": true, " y ": true, `"true"`: true,
		"false": false, "no": false, "Off": false, "0": false, "n": false,
	}, "", "2", "maybe")
}

func TestSize(t *testing.T) {
	t.Parallel()
	reads(t, text.Size, map[string]int64{
		"0": 0, "1": 1, "512": 512, "0512": 512, "64KiB": 64 << 10, "3 MiB": 3 << 20, "2GiB": 2 << 30, "512MB": 512 << 20, "512m": 512 << 20,
		"1G": 1 << 30, "1Gi": 1 << 30, "1.5 GiB": 3 << 29, "1TB": 1 << 40, "10 bytes": 10, "1024B": 1024,
	}, "", "-1", "1.5", "1,5GiB", "KiB", "1XB", "9223372036854775807", "9999999999GiB", "99999999999999999999999", "1GiB 5", "1e9")
}

func TestDuration(t *testing.T) {
	t.Parallel()
	day := 24 * time.Hour
	reads(t, text.Duration, map[string]time.Duration{
		"0": 0, "30s": 30 * time.Second, "1h30m": 90 * time.Minute, "250ms": 250 * time.Millisecond, "-45m": -45 * time.Minute, "1.5h": 90 * time.Minute,
		"7d": 7 * day, "7 days": 7 * day, "1w": 7 * day, "1d12h": 36 * time.Hour, "1 d 12 h": 36 * time.Hour, "5 min": 5 * time.Minute, "5 Minutes": 5 * time.Minute,
		"10 sec": 10 * time.Second, "-2d": -2 * day, "30S": 30 * time.Second, "1µs": time.Microsecond,
	}, "", "-", "30", "5M", "1,5h", "h", "7 years", "200000000d", "106751d 106751d", "P1D")
}

func TestAddress(t *testing.T) {
	t.Parallel()
	address := func(s string) (string, error) { return text.Address(s, "9092") }
	reads(t, address, map[string]string{
		"a": "a:9092", "a:1": "a:1", " a:1\r": "a:1", "[::1]": "[::1]:9092", "::1": "[::1]:9092", "[::1]:2": "[::1]:2", "fe80::1%eth0": "[fe80::1%eth0]:9092",
		"http://a:1": "a:1", "http://a:1/": "a:1", "http://a:1/metrics": "a:1", "HTTP://a": "a:9092", "PLAINTEXT://a:1": "a:1", ":1": ":1", "": "",
	}, "https://a:1", "a b", "a/b", "user@a", "a:65536", "]]", "[::1", "a]:1", "[a][b]", "[::1]2")
	bare := func(s string) (string, error) { return text.Address(s, "") }
	reads(t, bare, map[string]string{"a": "a", "[::1]:0": "[::1]:0", "0.0.0.0:9092": "0.0.0.0:9092"})
}

func TestPath(t *testing.T) {
	home, work := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(work)
	reads(t, text.Path, map[string]string{
		"./data": "./data", "~": home, "~/data": home + "/data", "/a b/c": "/a b/c", `"./data"`: "./data", "data\r": "data", "": "", "a~b": "a~b",
	}, "~bob/data", "$HOME/data", "${HOME}/data", "/x/${NAME}")
	// What earlier versions have made under such a name is not left behind without a word.
	require.NoError(t, os.MkdirAll(filepath.Join(work, "~", "data"), 0o755))
	_, err := text.Path("~/data")
	require.ErrorContains(t, err, "rename it to")
	got, err := text.Path("./~/data")
	require.NoError(t, err)
	require.Equal(t, "./~/data", got)
}

// utf16 returns text as PowerShell saves it, or with the bytes the other way round.
func utf16(s string, big bool) string {
	out := []byte{0xff, 0xfe}
	for _, r := range s {
		out = append(out, byte(r), byte(r>>8))
	}
	if big {
		for i := 0; i < len(out); i += 2 {
			out[i], out[i+1] = out[i+1], out[i]
		}
	}
	return string(out)
}

func TestDecode(t *testing.T) {
	t.Parallel()
	const want = "rack: Zürich\nname: a\n"
	windows := strings.ReplaceAll(want, "\n", "\r\n")
	for _, in := range []string{want, windows, strings.ReplaceAll(want, "\n", "\r"), "\ufeff" + windows, strings.ReplaceAll(want, " ", "\u00a0"), utf16(windows, false), utf16(want, true)} {
		got, err := text.Decode([]byte(in))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	for _, in := range []string{"a\nZ\xfcrich\n", "a\n\x00b"} {
		_, err := text.Decode([]byte(in))
		require.ErrorContains(t, err, "line 2 is not UTF-8")
	}
}

// Goal: a stream is decoded however it arrives, what is no text stays as it is, and a line
// that was typed is there before the next one.
func TestReaderDecodesStreams(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"": "", "a": "a", "\ufeffa": "a", utf16("añ\n", false): "añ\n", utf16("añ\n", true): "añ\n", "\xff\x00\x01": "\xff\x00\x01", "\xef": "\xef", "\xef\xbb": "\xef\xbb", "\xff": "\xff",
	} {
		for _, r := range []io.Reader{strings.NewReader(in), iotest.OneByteReader(strings.NewReader(in))} {
			got, err := io.ReadAll(text.NewReader(r))
			require.NoError(t, err)
			require.Equal(t, want, string(got), "%q", in)
		}
	}
	in, out := io.Pipe()
	go out.Write([]byte("\n"))
	got := make([]byte, 10)
	n, err := text.NewReader(in).Read(got)
	require.NoError(t, err)
	require.Equal(t, "\n", string(got[:n]))
}

func TestShow(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"": "", "orders": "orders", "Zürich 東京 é": "Zürich 東京 é", `a\b`: `a\b`,
		"\x1b]0;title\x07": `\x1b]0;title\a`, "a\nb\tc\r": `a\nb\tc\r`, "\u202eevil": `\u202eevil`, "a\u0085b\u2028": `a\u0085b\u2028`, "\x9b31m": `\x9b31m`, "\ufffd": `\ufffd`,
	} {
		require.Equal(t, want, text.Show(in))
	}
}

func TestNearest(t *testing.T) {
	t.Parallel()
	names := []string{"kafka-addr", "admin-addr", "rack", "log-level", "log-format", "auto-create-topics"}
	for in, want := range map[string]string{
		"kafka-adr": "kafka-addr", "Kafka-Addr": "kafka-addr", "rak": "rack", "log-lvl": "log-level", "auto-create": "auto-create-topics", "nope": "", "": "", "zone": "",
	} {
		require.Equal(t, want, text.Nearest(in, names), in)
	}
}

// Goal: whatever is typed, a reader returns a value or an error, and what it has read it
// reads again as the same.
func FuzzValues(f *testing.F) {
	for _, s := range []string{"7d", "1.5 GiB", "http://a:1/", "[::1]", `"a", b`, "~/x", "-1h", "“x”", "\x1b", "a:1;b"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if d, err := text.Duration(s); err == nil {
			again, err := text.Duration(d.String())
			require.NoError(t, err)
			require.Equal(t, d, again)
		}
		if n, err := text.Size(s); err == nil {
			require.GreaterOrEqual(t, n, int64(0))
		}
		if a, err := text.Address(s, "1"); err == nil && a != "" {
			again, err := text.Address(a, "2")
			require.NoError(t, err, a)
			require.Equal(t, a, again)
		}
		if list, err := text.List(s); err == nil {
			require.NotContains(t, list, "")
		}
		shown := text.Show(s)
		require.True(t, utf8.ValidString(shown))
		require.False(t, strings.ContainsFunc(shown, unicode.IsControl))
		require.Equal(t, shown, text.Show(shown))
	})
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("a: 1\r\n"))
	f.Add([]byte(utf16("a: 1\r\n", false)))
	f.Add([]byte(utf16("a: 1\r\n", true)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		out, err := text.Decode(raw)
		if err != nil {
			return
		}
		require.True(t, utf8.Valid(out))
		require.False(t, bytes.ContainsAny(out, "\r\x00"))
	})
}

// Goal: what others said is text in a page, whatever it looks like; what is no text stays as it is.
func TestMarkup(t *testing.T) {
	t.Parallel()
	var m text.Markup
	m.Add("<b>%s</b> %d%%", `<i a="b">&`+"\x1b[0m", 7)
	require.Equal(t, `<b>&lt;i a=&#34;b&#34;&gt;&amp;\x1b[0m</b> 7%`, m.String())
}
