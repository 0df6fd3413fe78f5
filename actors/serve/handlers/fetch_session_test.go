package handlers

import (
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/protocol"
	"chronik/wal/partlog"
)

// Goal: a client that takes what it was just sent out of its session, as Kafka's does until
// that is consumed, is sent the others in their order. Method: six partitions that always
// have data, of which two fit a response.
func TestForgettingKeepsThePlace(t *testing.T) {
	s := &session{id: 1, index: make(map[partitionKey]*sessionPartition)}
	change := &protocol.FetchRequest{Topics: []protocol.FetchTopic{{Name: []byte("t")}}}
	for i := range int32(6) {
		change.Topics[0].Partitions = append(change.Topics[0].Partitions, protocol.FetchPartition{Index: i})
	}
	var sent []int32
	for range 6 {
		s.update(change)
		first := s.order(nil)[:2]
		*change = protocol.FetchRequest{Topics: []protocol.FetchTopic{{Name: []byte("t")}}, Forgotten: []protocol.ForgottenTopic{{Name: []byte("t")}}}
		for _, p := range first {
			s.include(p, &protocol.FetchPartitionResponse{}, &partlog.Read{Bytes: 1})
			change.Forgotten[0].Partitions = append(change.Forgotten[0].Partitions, p.index)
		}
		for _, index := range sent[max(0, len(sent)-2):] { // which is consumed by now
			change.Topics[0].Partitions = append(change.Topics[0].Partitions, protocol.FetchPartition{Index: index})
		}
		s.answered()
		for _, p := range first {
			sent = append(sent, p.index)
		}
	}
	require.Equal(t, []int32{0, 1, 2, 3, 4, 5, 0, 1, 2, 3, 4, 5}, sent)
}
