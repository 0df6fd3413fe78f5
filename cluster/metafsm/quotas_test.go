package metafsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"chronik/cluster/quota"
)

func userQuota(name string, rate float64) quota.Change {
	return quota.Change{Entry: quota.Entry{Entity: quota.Entity{{Kind: quota.Named, Name: name}}, Limits: quota.Limits{rate}}, Remove: [quota.NumKeys]bool{rate == 0}}
}

// quotaMachine returns a machine at QuotaLevel, after checking that the level below rejects quotas.
func quotaMachine(t testing.TB) (*Machine, func(Command) Result) {
	t.Helper()
	m := New()
	apply := func(c Command) Result {
		b, err := Encode(c)
		require.NoError(t, err)
		return m.Apply(m.Image().Version()+1, b)
	}
	require.Zero(t, apply(&InitCluster{ClusterID: "c", MetaShard: 1, Members: []Member{{"n", 1}}}).Code)
	require.Zero(t, apply(&RegisterBroker{Name: "n", BootEpoch: 1, MaxLevel: MaxLevel, ID: 1}).Code)
	require.Zero(t, apply(&SetLevel{Level: QuotaLevel - 1}).Code)
	require.NotZero(t, apply(&AlterQuotas{[]quota.Change{userQuota("a", 1)}}).Code)
	require.Zero(t, apply(&SetLevel{Level: QuotaLevel}).Code)
	require.Nil(t, m.Image().Quotas())
	return m, apply
}

// Random commands have the effect that they have on a map, across snapshots. One invalid change
// rejects its whole command.
func TestQuotasEqualAModel(t *testing.T) {
	t.Parallel()
	m, apply := quotaMachine(t)
	rng, model := rand.New(rand.NewPCG(1, 59)), make(map[string]float64)
	for step := range 500 {
		c, valid := &AlterQuotas{}, true
		for range rng.IntN(4) {
			rate := []float64{0, 0, 0, 1, 2, 1e18, 0.5}[rng.IntN(7)]
			c.Changes, valid = append(c.Changes, userQuota(fmt.Sprint(rng.IntN(6)), rate)), valid && rate != 0.5
		}
		require.Equal(t, valid, apply(c).Code == 0)
		for i := 0; valid && i < len(c.Changes); i++ {
			name := c.Changes[i].Entity[quota.User].Name
			if model[name] = c.Changes[i].Limits[0]; model[name] == 0 {
				delete(model, name)
			}
		}
		if step%7 == 0 {
			require.NoError(t, m.Restore(m.Image().AppendSnapshot(nil)))
		}
		got := make(map[string]float64)
		for _, e := range m.Image().Quotas().All() {
			got[e.Entity[quota.User].Name] = e.Limits[0]
		}
		require.Equal(t, model, got)
	}
}

func TestQuotasAreBounded(t *testing.T) {
	t.Parallel()
	m, apply := quotaMachine(t)
	entries := make([]*quota.Entry, maxQuotas)
	for i := range entries {
		entries[i] = new(userQuota(fmt.Sprintf("%06d", i), 1).Entry)
	}
	m.Image().quotas = quota.NewIndex(entries)
	require.Equal(t, kerr.PolicyViolation.Code, apply(&AlterQuotas{[]quota.Change{userQuota("new", 1)}}).Code)
	require.Zero(t, apply(&AlterQuotas{[]quota.Change{userQuota("new", 1), userQuota("000000", 0)}}).Code)
}

// A snapshot with any quotas is restored if, and only if, commands could have made them.
func FuzzQuotasInSnapshot(f *testing.F) {
	f.Add(uint8(2), "a", uint8(0), 1.0)
	f.Add(uint8(2), "z", uint8(0), 1.0)
	f.Add(uint8(1), "", uint8(2), 0.5)
	f.Add(uint8(3), "", uint8(4), -1.0)
	m, _ := quotaMachine(f)
	f.Fuzz(func(t *testing.T, kind uint8, name string, key uint8, value float64) {
		e, last, image := &quota.Entry{Entity: quota.Entity{{Kind: quota.Kind(kind), Name: name}}}, userQuota("m", 1), *m.Image()
		e.Limits[key%uint8(quota.NumKeys)] = value
		image.quotas = quota.NewIndex([]*quota.Entry{e, &last.Entry})
		got, err := decodeSnapshot(image.AppendSnapshot(nil), MaxLevel)
		require.Equal(t, e.Check() == nil && value != 0 && e.Entity.Compare(&last.Entity) < 0, err == nil, "%v", err)
		if err == nil {
			require.Equal(t, image.quotas, got.quotas)
		}
	})
}
