package experiment

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// adminTimeout bounds one request to a node's admin address.
const adminTimeout = 5 * time.Second

// fault is a request to a node's chaos agent, and what it says of one.
type fault struct {
	ID          uint64  `json:"id,omitempty"`
	Target      string  `json:"target"`
	Fault       string  `json:"fault"`
	For         string  `json:"for,omitempty"`
	Delay       string  `json:"delay,omitempty"`
	Probability float64 `json:"probability,omitempty"`
	Count       uint64  `json:"count,omitempty"`
	Seed        uint64  `json:"seed,omitempty"`
	Direction   string  `json:"direction,omitempty"`
	Class       string  `json:"class,omitempty"`
	Percent     int     `json:"percent,omitempty"`
	By          string  `json:"by,omitempty"`
	Injected    uint64  `json:"injected,omitempty"`
}

// status is what a node's chaos agent does and did.
type status struct {
	Active []fault `json:"active"`
	Ended  []fault `json:"ended"`
}

// description is what a run needs to know of GET /api/v1/cluster.
type description struct {
	Node       int32  `json:"node"`
	Controller int32  `json:"controller"`
	Level      uint32 `json:"level"`
	Nodes      []struct {
		ID       int32  `json:"id"`
		Fenced   bool   `json:"fenced"`
		MaxLevel uint32 `json:"max_level"`
	} `json:"nodes"`
	Shards []shard    `json:"shards"`
	Moves  []struct{} `json:"moves"` // of partitions between shards
}

// shard is a Raft group.
type shard struct {
	ID         uint64 `json:"id"`
	Kind       string `json:"kind"`
	Leader     int32  `json:"leader"`
	Partitions int    `json:"partitions"`
	Replicas   []struct {
		Node   int32  `json:"node"`
		Role   string `json:"role"`
		InSync *bool  `json:"in_sync"` // nil: its leader does not tell
	} `json:"replicas"`
}

// has tells if a broker has a replica.
func (s *shard) has(node int32) bool {
	for i := range s.Replicas {
		if s.Replicas[i].Node == node {
			return true
		}
	}
	return false
}

// call speaks to a node's admin API. A refusal comes back as an error with the
// node's sentence.
func (r *runner) call(ctx context.Context, addr, method, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	var body io.Reader
	if in != nil {
		raw, err := json.Marshal(in)
		if err != nil {
			return err
		}
		body = bytes.NewReader(raw)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, body)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := r.access.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 16<<20))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		var failure struct{ Error string }
		if json.Unmarshal(raw, &failure) == nil && failure.Error != "" {
			return errors.New(failure.Error)
		}
		return fmt.Errorf("%s answers %s", addr, resp.Status)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(raw, out)
}

// ready tells what keeps a node from being ready, empty if nothing does.
func (r *runner) ready(ctx context.Context, addr string) string {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/ready", nil)
	if err != nil {
		return err.Error()
	}
	resp, err := r.access.Do(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusOK {
		return ""
	}
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(raw))
}
