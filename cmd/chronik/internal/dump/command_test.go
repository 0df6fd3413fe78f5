package dump

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/cluster/entry"
	"chronik/cluster/metafsm"
	"chronik/cluster/replica"
	"chronik/protocol/batch"
)

// Goal: every kind of item and a metadata command are shown with their fields,
// and what cannot be decoded with the reason.
func TestCommandsAreDecoded(t *testing.T) {
	built := batch.NewBuilder(batch.Options{Codec: batch.LZ4, Producer: &batch.Producer{ID: 7, Epoch: 2, BaseSequence: 30}})
	require.NoError(t, built.Append(1, []byte("k"), []byte("v")))
	b, err := built.Build()
	require.NoError(t, err)
	build := func(h entry.Header, items ...entry.Item) []byte {
		var eb entry.Builder
		eb.Reset(h)
		for _, it := range items {
			require.NoError(t, eb.Add(it))
		}
		if h.Seq == 9 {
			eb.AddAppend(5, b)
		}
		return eb.Bytes()
	}
	show := func(shard uint64, cmd []byte) (text, js string) {
		info := commandOf(shard, cmd)
		raw, err := json.Marshal(&info)
		require.NoError(t, err)
		text = info.head.String()
		for _, it := range info.items {
			text += "|" + it.String()
		}
		return text, string(raw)
	}
	text, js := show(3, build(entry.Header{Term: 2, Run: 1, TimeMs: 1500}, entry.Fence{}, entry.Open{Partition: 5, EpochBase: 4}))
	require.Equal(t, `run=1 seq=0 time=1970-01-01T00:00:01.500Z|kind=fence|kind=open partition=5 start_offset=0 epoch_base=4 state_bytes=0`, text)
	require.JSONEq(t, `{"run":1,"seq":0,"time":"1970-01-01T00:00:01.500Z","items":[{"kind":"fence"},
		{"kind":"open","partition":5,"start_offset":0,"epoch_base":4,"state_bytes":0}]}`, js)
	text, _ = show(3, build(entry.Header{Seq: 9, Term: 2},
		entry.Close{Partition: 5, EpochBase: 1}, entry.AdvanceLogStart{Partition: 5, Offset: 8}, entry.ExpireProducers{BeforeMs: 1},
		entry.Seal{Partition: 5}, entry.Unseal{Partition: 5}, entry.Marker{Partition: 5, ProducerID: 7, Ordinal: 3, Commit: true}))
	require.Equal(t, `run=0 seq=9 time=1970-01-01T00:00:00.000Z|kind=close partition=5 epoch_base=1|`+
		`kind="advance log start" partition=5 offset=8|kind="expire producers" partition=0 before=1970-01-01T00:00:00.001Z|`+
		`kind=seal partition=5 epoch_base=0 for=0|kind=unseal partition=5 epoch_base=0 for=0|`+
		`kind=marker partition=5 producer_id=7 producer_epoch=0 coordinator_epoch=0 ordinal=3 commit=true|`+
		`kind=append partition=5 bytes=`+jsonOf(len(b))+` records=1 codec=lz4 producer_id=7 producer_epoch=2 base_sequence=30`, text)
	text, _ = show(3, build(entry.Header{}, entry.SetLevel{Level: 2}))
	require.Contains(t, text, `kind="set level" level=2`)

	cmd, err := metafsm.Encode(&metafsm.DeleteTopic{Name: "t"})
	require.NoError(t, err)
	text, js = show(broker.MetaShard, replica.EncodeProposal(1, 2, cmd))
	require.Contains(t, text, `kind=DeleteTopic origin=1 id=2 fields={"Name":"t"`)
	require.Contains(t, js, `{"kind":"DeleteTopic","origin":1,"id":2,"fields":{"Name":"t"`)
	for _, shard := range []uint64{broker.MetaShard, 3} {
		text, _ = show(shard, []byte{99})
		require.Contains(t, text, "error=")
	}
}

func jsonOf(v any) string {
	raw, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return string(raw)
}
