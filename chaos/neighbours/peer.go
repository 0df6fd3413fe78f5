package neighbours

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// patience is how long a peer waits for the node before it gives up.
const patience = time.Minute

// peer is a connection to the node, which ends with its context.
type peer struct {
	net.Conn
	corr int32
	let  func() bool // its context go
}

func dial(ctx context.Context, addr string) (*peer, error) {
	var d net.Dialer
	nc, err := d.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return &peer{Conn: nc, let: context.AfterFunc(ctx, func() { nc.Close() })}, nil
}

// leave ends the connection.
func (p *peer) leave() {
	p.let()
	p.Close()
}

// frame encodes a request, its length included.
func (p *peer) frame(req kmsg.Request) []byte {
	p.corr++
	out := kmsg.NewRequestFormatter(kmsg.FormatterClientID("neighbour")).AppendRequest(nil, req, p.corr)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	return out
}

func (p *peer) send(req kmsg.Request) error {
	if err := p.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	_, err := p.Write(p.frame(req))
	return err
}

// ask sends a request and returns its response.
func ask[R kmsg.Response](p *peer, req kmsg.Request) (resp R, err error) {
	if err := p.send(req); err != nil {
		return resp, err
	}
	var head [8]byte
	if _, err := io.ReadFull(p, head[:]); err != nil {
		return resp, err
	}
	body := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	if _, err := io.ReadFull(p, body); err != nil {
		return resp, err
	}
	if got := int32(binary.BigEndian.Uint32(head[4:])); got != p.corr {
		return resp, fmt.Errorf("response has correlation ID %d, expected %d", got, p.corr)
	}
	resp = req.ResponseKind().(R)
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		body = body[1:] // no tags
	}
	return resp, resp.ReadFrom(body)
}
