package producer

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"chronik/protocol"
)

// produceVersion is the version of all requests. Every broker since Kafka 2.1 has
// it, and later ones add nothing that matters here.
const produceVersion = 7

const (
	// Batches up to copyMax bytes are copied into the request; larger ones are written in place.
	copyMax = 2 << 10
	// answerMax bounds a response, in bytes.
	answerMax = 64 << 20
)

// request is a produce request with one batch for each of its partitions.
type request struct {
	batches     []*pending
	outcomes    []outcome // of the batches, in their order
	correlation int32
	plain       []byte      // all but large batches
	cuts        []int       // where in plain the large batches belong
	pieces      net.Buffers // all of it, in order
	answer      []byte
}

type outcome struct {
	offset int64
	err    error
}

// encode builds the frame. Batches keep what was built, for when they are sent
// again.
//
//	size i32 | header v1 | transactional id: null | acks i16 | timeout i32 | 1 topic:
//	name | partitions: index i32 | size i32 | batch
func (r *request) encode(cfg *Config, correlation int32) {
	r.correlation, r.cuts, r.pieces = correlation, r.cuts[:0], r.pieces[:0]
	dst, start := protocol.BeginFrame(r.plain[:0])
	dst = protocol.AppendRequestHeader(dst, protocol.RequestHeader{
		Key: protocol.Produce, Version: produceVersion, CorrelationID: correlation, ClientID: []byte(cfg.ClientID),
	})
	dst = kbin.AppendNullableString(dst, nil)
	dst = kbin.AppendInt16(dst, cfg.Acks)
	dst = kbin.AppendInt32(dst, int32(produceTimeout.Milliseconds()))
	dst = kbin.AppendArrayLen(dst, 1)
	dst = kbin.AppendString(dst, cfg.Topic)
	dst = kbin.AppendArrayLen(dst, len(r.batches))
	large := 0
	for _, b := range r.batches {
		b.encode()
		dst = kbin.AppendInt32(dst, b.partition)
		dst = kbin.AppendInt32(dst, int32(len(b.encoded)))
		if len(b.encoded) <= copyMax {
			dst = append(dst, b.encoded...)
			continue
		}
		large += len(b.encoded)
		r.cuts = append(r.cuts, len(dst))
	}
	protocol.EndFrame(dst, start)
	binary.BigEndian.PutUint32(dst[start:], binary.BigEndian.Uint32(dst[start:])+uint32(large))
	r.plain = dst
	r.weave()
}

// weave lists what is to be written, in order.
func (r *request) weave() {
	from, cuts := 0, r.cuts
	for _, b := range r.batches {
		if len(b.encoded) > copyMax {
			r.pieces = append(r.pieces, r.plain[from:cuts[0]], b.encoded)
			from, cuts = cuts[0], cuts[1:]
		}
	}
	if from < len(r.plain) {
		r.pieces = append(r.pieces, r.plain[from:])
	}
}

// readAnswer reads the response. After an error the connection is unusable.
func (r *request) readAnswer(br *bufio.Reader) error {
	var size [4]byte
	if _, err := io.ReadFull(br, size[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n < 4 || n > answerMax {
		return fmt.Errorf("invalid response size: %d bytes", n)
	}
	if cap(r.answer) < int(n) {
		r.answer = make([]byte, n)
	}
	r.answer = r.answer[:n]
	if _, err := io.ReadFull(br, r.answer); err != nil {
		return err
	}
	return r.decode(r.answer)
}

func (r *request) decode(answer []byte) error {
	if got := int32(binary.BigEndian.Uint32(answer)); got != r.correlation {
		return fmt.Errorf("response has correlation ID %d instead of %d", got, r.correlation)
	}
	resp := kmsg.ProduceResponse{Version: produceVersion}
	if err := resp.ReadFrom(answer[4:]); err != nil {
		return err
	}
	r.outcomes = r.outcomes[:0]
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(r.batches) {
		return fmt.Errorf("response does not match the %d partitions of the request", len(r.batches))
	}
	parts := resp.Topics[0].Partitions
	for i, b := range r.batches {
		at := i
		for k := 0; parts[at].Partition != b.partition; k++ { // the response may use another order
			if k == len(parts) {
				return fmt.Errorf("response lacks partition %d", b.partition)
			}
			at = (at + 1) % len(parts)
		}
		r.outcomes = append(r.outcomes, outcome{parts[at].BaseOffset, kerr.ErrorForCode(parts[at].ErrorCode)})
	}
	return nil
}

// fail finishes the batches of a request that will get no response.
func (r *request) fail(p *Producer) {
	if r == nil {
		return
	}
	for _, b := range r.batches {
		p.finish(b, -1, errLost)
	}
}
