package quota

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	names = []string{"a", "b", "", "<default>"}
	dflt  = Part{Kind: Default}
)

func randomPart(rng *rand.Rand) Part {
	if kind := Kind(rng.IntN(4)); kind < Named {
		return Part{Kind: kind}
	}
	return Part{Named, names[rng.IntN(len(names))]}
}

// After every random change, each client resolves as it does in a map that is searched in the order
// of Kafka's documentation.
func TestPrecedenceEqualsAModel(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		rng, model := rand.New(rand.NewPCG(seed, 1)), make(map[Entity]Limits)
		var index *Index
		for step := range 200 {
			c, key := Change{Entry: Entry{Entity: Entity{randomPart(rng), randomPart(rng)}}}, rng.IntN(int(ConnectionCreationRate))
			if c.Check() != nil {
				continue
			}
			if c.Remove[key] = rng.IntN(3) > 0; !c.Remove[key] {
				c.Limits[key] = float64(step + 1)
			}
			limits := model[c.Entity]
			limits[key] = c.Limits[key]
			model[c.Entity], index = limits, index.With([]Change{c})
			require.True(t, index == index.With([]Change{c}), "a repeated change keeps the index")

			u, id := Part{Named, names[rng.IntN(len(names))]}, Part{Named, names[rng.IntN(len(names))]}
			var want [NumKeys]*Entry
			for _, e := range []Entity{{u, id}, {u, dflt}, {u}, {dflt, id}, {dflt, dflt}, {dflt}, {{}, id}, {{}, dflt}} {
				for k, limit := range model[e] {
					if limit != 0 && want[k] == nil {
						want[k] = &Entry{e, model[e]}
					}
				}
			}
			require.Equal(t, want, index.ForClient(u.Name, id.Name), "seed %d, step %d", seed, step)
		}
	}
}

func TestFilter(t *testing.T) {
	t.Parallel()
	a, anyName := Part{Named, "a"}, Part{Kind: Any}
	entities := []Entity{{a}, {dflt}, {a, dflt}, {{}, a}, {IP: dflt}}
	for filter, want := range map[Filter][]int{
		{}:                                    {0, 1, 2, 3, 4},
		{Strict: true}:                        nil,
		{Entity{a}, false}:                    {0, 2},
		{Entity{a}, true}:                     {0},
		{Entity{dflt}, false}:                 {1},
		{Entity{anyName}, true}:               {0, 1},
		{Entity{{}, anyName}, false}:          {2, 3},
		{Entity{anyName, dflt}, true}:         {2},
		{Entity{IP: anyName}, false}:          {4},
		{Entity{{Named, "<default>"}}, false}: nil,
	} {
		var got []int
		for i := range entities {
			if filter.Matches(&entities[i]) {
				got = append(got, i)
			}
		}
		require.Equal(t, want, got, "%#v", filter)
	}
}

func TestEntityTextIsUnambiguous(t *testing.T) {
	t.Parallel()
	require.Equal(t, `user="<default>",client-id=<default>`, Entity{{Named, "<default>"}, dflt}.String())
	require.Equal(t, `client-id="a,\x1b\xff"`, Entity{{}, {Named, "a,\x1b\xff"}}.String())
	require.Equal(t, "--user NAME --client-id b", Entity{{Named, "$(a)"}, {Named, "b"}}.Flags())
	var e Entity
	require.NoError(t, e.Add("ip", new("::ffff:10.0.0.1")))
	require.Equal(t, "ip=10.0.0.1", e.String())
}

func TestInvalidLimits(t *testing.T) {
	t.Parallel()
	for k := range NumKeys {
		right, wrong := Entity{dflt}, Entity{IP: dflt}
		if k == ConnectionCreationRate {
			right, wrong = wrong, right
		}
		require.NoError(t, k.Check(right, 1))
		require.Error(t, k.Check(wrong, 1))
		require.Equal(t, k == RequestPercentage || k == ControllerMutationRate, k.Check(right, 0.5) == nil)
		for _, v := range []float64{0, -1, math.NaN(), math.Inf(1)} {
			require.Error(t, k.Check(right, v), "%s=%v", k, v)
		}
	}
}
