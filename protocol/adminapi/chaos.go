package adminapi

// Cleared is the response to clearing faults.
type Cleared struct {
	Cleared int `json:"cleared"` // number of faults that were active
}
