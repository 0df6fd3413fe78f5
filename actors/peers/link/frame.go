package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// After the handshake a connection carries frames:
//
//	| length 4 | kind 1 | body |        length counts kind and body, big endian
//
//	data   a frame of Raft
//	ping   | sender's clock, ns 8 | payload |      the clock means something to the sender only
//	pong   | the ping's clock 8 |
//	call   | id 8 | milliseconds left 4 | method: length 1, bytes | request |
//	reply  | id 8 | status 1 | answer, or a sentence |
//
// The node that dialed sends data, ping and call, the other pong and reply.
type kind uint8

const (
	kindData kind = iota + 1
	kindPing
	kindPong
	kindCall
	kindReply
)

// String returns the kind's name for logs and metrics.
func (k kind) String() string {
	switch k {
	case kindData:
		return "data"
	case kindPing:
		return "ping"
	case kindPong:
		return "pong"
	case kindCall:
		return "call"
	case kindReply:
		return "reply"
	default:
		return fmt.Sprintf("kind(%d)", uint8(k))
	}
}

// The statuses of a reply.
const (
	statusOK     = iota
	statusFailed // OnCall returned an error
	statusBusy   // the call was not executed
)

const (
	frameHeadBytes = 5
	replyHeadBytes = 9
)

// errFrame marks frames that break the protocol; they close the connection.
var errFrame = errors.New("link: protocol violation")

// item is a frame in an outbox.
type item struct {
	kind kind
	bufs [][]byte // the encoded frame
	size int64
	call *call // of kindCall
}

// weight returns the bytes that the frame counts against its window.
func (it *item) weight() int64 {
	if it.kind == kindPing || it.kind == kindPong {
		return 0
	}
	return it.size
}

// newItem builds a frame whose body is head and bufs, one after the other.
func newItem(k kind, head []byte, bufs ...[]byte) item {
	size := 1 + len(head)
	for _, b := range bufs {
		size += len(b)
	}
	first := make([]byte, frameHeadBytes, frameHeadBytes+len(head))
	binary.BigEndian.PutUint32(first, uint32(size))
	first[4] = byte(k)
	it := item{kind: k, bufs: make([][]byte, 1, 1+len(bufs)), size: int64(size) + 4}
	it.bufs[0] = append(first, head...)
	for _, b := range bufs {
		if len(b) > 0 {
			it.bufs = append(it.bufs, b)
		}
	}
	return it
}

func newPing(now time.Duration, payload []byte) item {
	return newItem(kindPing, binary.BigEndian.AppendUint64(nil, uint64(now)), payload)
}

func newCall(id uint64, ttl time.Duration, method string, req []byte) item {
	head := binary.BigEndian.AppendUint64(make([]byte, 0, 13+len(method)), id)
	head = binary.BigEndian.AppendUint32(head, uint32(min(max(ttl.Milliseconds(), 1), 1<<31)))
	return newItem(kindCall, appendName(head, method), req)
}

func newReply(id uint64, status byte, body []byte) item {
	return newItem(kindReply, append(binary.BigEndian.AppendUint64(make([]byte, 0, replyHeadBytes), id), status), body)
}

// callBody is a decoded call.
type callBody struct {
	id     uint64
	ttl    time.Duration
	method string
	req    []byte
}

func decodeCall(body []byte) (callBody, error) {
	c := cutter{rest: body}
	out := callBody{id: c.uint64(), ttl: time.Duration(c.uint32()) * time.Millisecond, method: c.name()}
	if c.bad || out.method == "" || out.ttl <= 0 {
		return callBody{}, fmt.Errorf("%w: malformed call of %d bytes", errFrame, len(body))
	}
	out.req = c.rest
	return out, nil
}

// replyBody is a decoded reply.
type replyBody struct {
	id     uint64
	status byte
	body   []byte
}

func decodeReply(body []byte) (replyBody, error) {
	c := cutter{rest: body}
	out := replyBody{id: c.uint64(), status: c.uint8()}
	if c.bad || out.status > statusBusy {
		return replyBody{}, fmt.Errorf("%w: malformed reply of %d bytes", errFrame, len(body))
	}
	out.body = c.rest
	return out, nil
}

// pingClock splits a ping or pong into its timestamp and payload.
func pingClock(body []byte) (clock, payload []byte, err error) {
	c := cutter{rest: body}
	clock = c.bytes(8)
	if c.bad || len(c.rest) > HeartbeatBytesMax {
		return nil, nil, fmt.Errorf("%w: ping of %d bytes", errFrame, len(body))
	}
	return clock, c.rest, nil
}
