// Package metatest builds cluster metadata for tests.
package metatest

import (
	"testing"

	"chronik/cluster/metafsm"
)

// New returns an empty metadata machine, and what applies commands, which it has to take.
func New(t testing.TB) (m *metafsm.Machine, apply func(metafsm.Command) metafsm.Result) {
	m = metafsm.New()
	return m, func(c metafsm.Command) metafsm.Result {
		t.Helper()
		raw, err := metafsm.Encode(c)
		if err != nil {
			t.Fatal(err)
		}
		res := m.Apply(m.Image().Version()+1, raw)
		if !res.OK() {
			t.Fatalf("%T: %s %v", c, res.Message, res.Err)
		}
		return res
	}
}
