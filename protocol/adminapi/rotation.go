package adminapi

// Rotation is the progress of all nodes in replacing the cluster's bundle.
type Rotation struct {
	Nodes []RotationNode `json:"nodes"` // sorted by id
	// FirstUser is false if the cluster had users before it got a bundle. The bundle's first user
	// does not exist then, and a rotation changes no password.
	FirstUser bool `json:"first_user"`
}

// PhaseUnknown is the phase of a node that did not respond.
const PhaseUnknown = "unknown"

// RotationNode is one node's part of a [Rotation]. Bundles are named by the fingerprint of their CA.
type RotationNode struct {
	ID     int32  `json:"id"`             // broker id
	Label  string `json:"label"`          // display name
	Bundle string `json:"bundle"`         // the current bundle
	Next   string `json:"next,omitempty"` // the bundle that replaces it
	// Phase is none, trust-both, use-new, drop-old or unknown.
	Phase string `json:"phase"`
	// Problem is why the node cannot proceed, or why its phase is unknown.
	Problem string `json:"problem,omitempty"`
	// NotRotated are the flags that name the operator's own certificates and keys.
	NotRotated []string `json:"not_rotated,omitempty"`
}
