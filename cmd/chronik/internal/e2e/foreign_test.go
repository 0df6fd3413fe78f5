package e2e

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/actors/chaos"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/consume"
	"chronik/cmd/chronik/internal/root"
	"chronik/protocol/adminapi"
)

// evil is a name that a terminal would obey, and that looks like a line of its own.
const evil = "\x1b]0;title\x07\x1b[31mred\nanother-line\u202e"

// filled returns a value whose text is all evil.
func filled[T any]() T {
	var v T
	fill(reflect.ValueOf(&v).Elem())
	return v
}

func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(evil)
	case reflect.Int, reflect.Int32, reflect.Int64:
		v.SetInt(1)
	case reflect.Uint32, reflect.Uint64:
		v.SetUint(1)
	case reflect.Float64:
		v.SetFloat(1)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Struct:
		if _, ok := reflect.TypeAssert[time.Time](v); ok {
			v.Set(reflect.ValueOf(time.Unix(1, 0)))
			return
		}
		for _, field := range v.Fields() {
			if field.CanSet() {
				fill(field)
			}
		}
	default:
	}
}

// harmless checks that a command has shown evil, and that a terminal does not obey it.
func harmless(t *testing.T, what string, r result) {
	t.Helper()
	shown := r.out + r.err
	require.Contains(t, shown, `\x1b[31mred`, what)
	require.False(t, strings.ContainsFunc(shown, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }), "%s: %q", what, shown)
	for line := range strings.Lines(shown) {
		require.False(t, strings.HasPrefix(strings.TrimSpace(line), "another-line"), "%s: %q", what, shown)
	}
}

// Goal: text that came from others is shown by every command that asks a node, and never obeyed.
// Method: nodes whose every word is evil.
func TestTextOfNodesIsShown(t *testing.T) {
	status, diagnosis, progress := filled[adminapi.Cluster](), filled[adminapi.Diagnosis](), filled[adminapi.Progress]()
	diagnosis.Peers, diagnosis.Findings[0].Actor.Stack = nil, "main.main()\n    main.go:1" // a stack has lines
	fault := filled[chaos.Fault]()
	for _, c := range []struct {
		args    string
		answers []any
	}{
		{"cluster status", []any{status}},
		{"cluster features", []any{status}},
		{"cluster drain 1", []any{progress}},
		{"cluster compare", []any{[]adminapi.Topic{{Name: evil, Partitions: 1}}, filled[adminapi.Comparison]()}},
		{"doctor check", []any{diagnosis}},
		{"chaos list", []any{chaos.Status{Active: []chaos.Fault{fault}}}},
		{"chaos status", []any{chaos.Status{Ended: []chaos.Fault{fault}}}},
		{"chaos inject --target a --fault b", []any{fault}},
	} {
		fakeAdmin(t, c.answers...)
		harmless(t, c.args, chronik(t, "", strings.Fields(c.args)...))
	}
}

// Goal: the same for the names and records that clients have given a broker; JSON and pipes
// get them as they are.
func TestTextOfClientsIsShown(t *testing.T) {
	c := fake(t, "t")
	offsets := make(kadm.Offsets)
	offsets.AddOffset("t", 0, 0, -1)
	_, err := kadm.NewClient(newClient(t, c.ListenAddrs()[0])).CommitOffsets(t.Context(), evil, offsets)
	require.NoError(t, err)
	harmless(t, "group list", chronik(t, "", "group", "list").ok(t))
	harmless(t, "group describe", chronik(t, "", "group", "describe", evil).ok(t))
	harmless(t, "group delete", chronik(t, "", "group", "delete", evil, "--yes").ok(t))
	harmless(t, "group delete", chronik(t, "", "group", "delete", evil, "--yes"))
	produceRecords(t, c, &kgo.Record{Topic: "t", Value: []byte(evil)})
	require.Equal(t, evil+"\n", chronik(t, "", "consume", "t", "--until-end").ok(t).out)
	shown := onTerminal(t, func(screen *os.File) {
		require.Zero(t, root.Run(t.Context(), []string{"consume", "t", "--until-end"}, nil, screen, io.Discard))
	})
	require.Equal(t, `\x1b]0;title\a\x1b[31mred`+"\r\n"+`another-line\u202e`+"\r\n", shown, "a record may have lines")
	require.Equal(t, evil, *jsonLines[consume.Record](t, chronik(t, "", "consume", "t", "--until-end", "--json").ok(t).out)[0].Value)
}

// Goal: an answer of something else is never taken for one of a healthy cluster, whatever is
// asked. Method: services that answer everything with a bit of JSON.
func TestOtherServicesAreNoNodes(t *testing.T) {
	for _, body := range []string{"{}", "[]", "null", `{"status":"ok"}`, `{"node":1}`, `"ok"`, "1", "<html>", ""} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(body)) }))
		for _, args := range []string{
			"cluster status", "cluster features", "cluster features upgrade", "cluster drain 1", "cluster undrain 1", "cluster remove 1", "cluster rebalance",
			"cluster transfer-leader 1 1", "cluster compare t", "doctor check", "chaos list", "chaos status", "chaos clear", "chaos clear 1", "chaos inject --target a --fault b",
		} {
			r := chronik(t, "", append(strings.Fields(args), "--admin", s.URL)...)
			if args == "cluster compare t" && body == "[]" {
				r.fails(t, cli.ExitFailure, "there is no t in the cluster")
				continue
			}
			r.fails(t, cli.ExitFailure, "is not the admin API of a Chronik node")
			require.Empty(t, r.out, args)
		}
		s.Close()
	}
	missing := httptest.NewServer(http.NotFoundHandler())
	defer missing.Close()
	chronik(t, "", "cluster", "status", "--admin", missing.URL).fails(t, cli.ExitFailure, "it is not the admin API of a Chronik node")
}
