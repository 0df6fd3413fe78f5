package experiment

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/chaos/history"
)

func TestEverySeedDrawsEveryKindOfTopic(t *testing.T) {
	t.Parallel()
	for seed := range uint64(50) {
		topics := drawTopics(rand.New(rand.NewPCG(seed, 1)), "t", 4)
		require.Equal(t, topics, drawTopics(rand.New(rand.NewPCG(seed, 1)), "t", 4))
		for name, is := range map[string]func(*keyedTopic) bool{
			"compacted and trimmed": func(t *keyedTopic) bool { return t.configs["cleanup.policy"] == "compact,delete" },
			"not compacted":         func(t *keyedTopic) bool { return !t.model().Compacted },
			"LogAppendTime":         func(t *keyedTopic) bool { return t.model().LogAppendTime },
			"without timestamps":    func(t *keyedTopic) bool { return t.untimed == 1 && !t.model().LogAppendTime },
		} {
			require.True(t, slices.ContainsFunc(topics, is), "seed %d has no topic that is %s", seed, name)
		}
	}
}

func TestOnlyResurrectionNeedsASecondRead(t *testing.T) {
	t.Parallel()
	lost := history.Violation{Kind: history.Lost, Offset: 1}
	overtaken := history.Violation{Kind: history.Resurrected, Offset: 2}
	lasting := history.Violation{Kind: history.Resurrected, Offset: 3}
	errDown := errors.New("the node is down")
	for _, c := range []struct {
		second, want []history.Violation
		err          error
	}{
		{second: []history.Violation{lasting}, want: []history.Violation{lost, lasting}},
		{err: errDown, want: []history.Violation{lost}},
	} {
		reads := 0
		got, err := confirmed(func() ([]history.Violation, error) {
			if reads++; reads == 1 {
				return []history.Violation{lost, overtaken, lasting}, nil
			}
			return c.second, c.err
		})
		require.Equal(t, c.err, err)
		require.Equal(t, c.want, got)
	}
}

func TestOnlySealedSegmentsAreCorrupted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, name := range []string{"replicas/p1/0.log", "replicas/p1/0.index", "replicas/p1/7.log", "replicas/p2/0.log", "wal/1.log", "wal/2.log"} {
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte{1}, 0o600))
	}
	sealed := filepath.Join(dir, "replicas", "p1", "0.log")
	require.Equal(t, []string{sealed}, sealedSegments(dir))

	file, err := flip(sealed, rand.New(rand.NewPCG(1, 1)))
	require.NoError(t, err)
	content, err := os.ReadFile(sealed)
	require.NoError(t, err)
	require.Equal(t, []byte{0xfe}, content)
	flipped := flippedByte{path: sealed, file: file}
	require.False(t, flipped.gone())
	require.NoError(t, os.Rename(filepath.Join(dir, "wal", "1.log"), sealed))
	require.True(t, flipped.gone())
}
