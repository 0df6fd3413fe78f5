package experiment

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"chronik/protocol/adminapi"
)

// adminTimeout bounds one request to a node's admin API.
const adminTimeout = 5 * time.Second

// fault is the request and response body of a node's fault injection API.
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

// status lists a node's active and recent faults.
type status struct {
	Active []fault `json:"active"`
	Ended  []fault `json:"ended"`
}

// hasReplica reports whether the node with the given ID has a replica of a shard.
func hasReplica(s *adminapi.Shard, id int32) bool {
	return slices.ContainsFunc(s.Replicas, func(r adminapi.Replica) bool { return r.Node == id })
}

// describeCluster returns the cluster as node i sees it.
func (r *runner) describeCluster(ctx context.Context, i int) (*adminapi.Cluster, error) {
	d := new(adminapi.Cluster)
	return d, r.call(ctx, r.admin[i], "GET", "/api/v1/cluster", nil, d)
}

// call sends a request to a node's admin API. If the node rejects it, the error has the node's
// message.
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
		return fmt.Errorf("%s returned %s", addr, resp.Status)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(raw, out)
}

// ready returns why a node is not ready, or "" if it is.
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
