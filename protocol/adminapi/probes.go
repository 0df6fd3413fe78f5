package adminapi

// HTTP statuses. This package does not import net/http.
const (
	statusOK          = 200
	statusConflict    = 409
	statusUnavailable = 503
)

// Readiness is the response to GET /ready.
type Readiness struct {
	Degraded []string `json:"degraded,omitempty"` // what does not work although the node serves clients
	Ready    bool     `json:"ready"`              // whether the node serves Kafka clients and has caught up
	Reasons  []string `json:"reasons,omitempty"`  // why the node is not ready
}

// Serving is the response to GET /serving.
type Serving struct {
	Degraded []string `json:"degraded,omitempty"` // what does not work although the node serves clients
	Reasons  []string `json:"reasons,omitempty"`  // why the node does not serve Kafka clients
	Serving  bool     `json:"serving"`            // whether the node serves Kafka clients
}

// Health is the response to GET /health.
type Health struct {
	Healthy bool     `json:"healthy"`           // whether the process is healthy
	Reasons []string `json:"reasons,omitempty"` // why the process is unhealthy
}

// HTTPStatus returns 200 if the node is ready, and 503 otherwise.
func (r Readiness) HTTPStatus() int { return probeStatus(r.Ready) }

// HTTPStatus returns 200 if the node serves clients, and 503 otherwise.
func (s Serving) HTTPStatus() int { return probeStatus(s.Serving) }

// HTTPStatus returns 200 if the process is healthy, and 503 otherwise.
func (h Health) HTTPStatus() int { return probeStatus(h.Healthy) }

func probeStatus(ok bool) int {
	if ok {
		return statusOK
	}
	return statusUnavailable
}
