package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"chronik/actors/runtime"
)

// AnswerTimeout bounds the wait for a peer when collecting the cluster's state.
const AnswerTimeout = time.Second

// CallTimeout bounds a call to another node.
const CallTimeout = 5 * time.Second

// Network calls other nodes, dispatches their calls and tracks which of them are connected.
type Network struct {
	Peers Peers

	work    runtime.Work
	ready   *atomic.Bool
	methods map[string]method

	mu   sync.Mutex // guards up and lost
	up   map[string]bool
	lost map[string]time.Time // when each disconnected peer was lost
}

// Call calls a peer method. A nil resp discards the response.
func (n *Network) Call(ctx context.Context, peer, method string, req, resp any) error {
	return call(ctx, n.Peers.Call, peer, method, req, resp)
}

// CallBulk is Call for large responses.
func (n *Network) CallBulk(ctx context.Context, peer, method string, req, resp any) error {
	return call(ctx, n.Peers.CallBulk, peer, method, req, resp)
}

// Answer dispatches a peer's call. Links admit only members of the same cluster, except for the
// bootstrap and join methods.
func (n *Network) Answer(ctx context.Context, peer, name string, raw []byte) ([]byte, error) {
	m, known := n.methods[name]
	switch {
	case !m.early && !n.ready.Load():
		return nil, ErrNotReady
	case !known:
		return nil, fmt.Errorf("unknown method %q", name)
	}
	return m.answer(ctx, peer, raw)
}

// CallWithin is Call with a timeout.
func (n *Network) CallWithin(ctx context.Context, d time.Duration, peer, method string, req, resp any) error {
	ctx, cancel := n.work.Within(ctx, d)
	defer cancel()
	return n.Call(ctx, peer, method, req, resp)
}

func call(
	ctx context.Context, by func(context.Context, string, string, []byte) ([]byte, error), peer, method string, req, resp any,
) error {
	raw, err := msgpack.Marshal(req)
	if err != nil {
		return err
	}
	raw, err = by(ctx, peer, method, raw)
	if err != nil || resp == nil {
		return err
	}
	return decode(raw, resp)
}

// decode checks that a message is complete before it decodes it, because msgpack allocates whatever
// length an array claims to have.
func decode(raw []byte, v any) error {
	if err := msgpack.NewDecoder(bytes.NewReader(raw)).Skip(); err != nil {
		return err
	}
	return msgpack.Unmarshal(raw, v)
}

// method is the handler of a peer method.
type method struct {
	answer func(ctx context.Context, peer string, raw []byte) ([]byte, error)
	early  bool
}

// Handle registers a peer method that is served while the node is ready. Requests and responses may
// only gain fields. All methods must be registered before the node has peers.
func Handle[Q, R any](n *Network, name string, answer func(ctx context.Context, peer string, req *Q) (R, error)) {
	n.methods[name] = method{answer: func(ctx context.Context, peer string, raw []byte) ([]byte, error) {
		var req Q
		if err := decode(raw, &req); err != nil {
			return nil, err
		}
		resp, err := answer(ctx, peer, &req)
		if err != nil {
			return nil, err
		}
		return msgpack.Marshal(resp)
	}}
}

// HandleEarly is like Handle, but the method is also served during startup, when the caller may
// depend on it.
func HandleEarly[Q, R any](n *Network, name string, answer func(ctx context.Context, peer string, req *Q) (R, error)) {
	Handle(n, name, answer)
	n.methods[name] = method{n.methods[name].answer, true}
}

// Plain adapts a handler that does not block and ignores the caller.
func Plain[Q, R any](answer func(req *Q) (R, error)) func(context.Context, string, *Q) (R, error) {
	return func(_ context.Context, _ string, req *Q) (R, error) { return answer(req) }
}

// ErrNotReady is the response of a node that is not serving.
var ErrNotReady = errors.New("the node is starting or stopping")
