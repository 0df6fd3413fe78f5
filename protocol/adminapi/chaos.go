package adminapi

// Cleared is the response to DELETE /api/v1/chaos/faults.
type Cleared struct {
	Cleared int `json:"cleared"` // faults that were active
}
