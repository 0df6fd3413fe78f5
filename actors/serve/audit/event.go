package audit

import (
	"strings"
	"time"
)

// Event is a record of the audit log.
type Event struct {
	Time    time.Time `json:"time"`
	User    string    `json:"user"` // empty: not authenticated
	From    string    `json:"from"`
	Request string    `json:"request"`
	What    []string  `json:"what,omitempty"`  // the items that have this result
	Result  string    `json:"result"`          // OK, or the error that the client received
	Trial   bool      `json:"trial,omitempty"` // the client only validated the change

	// Kind and Outcome default to a completed change if Result is OK, and to a denial otherwise.
	Kind    Kind    `json:"kind,omitempty"`
	Outcome Outcome `json:"outcome,omitempty"`
	// Mechanism is how the client authenticated, or tried to.
	Mechanism string `json:"mechanism,omitempty"`
	// Claimed is the user name of a failed authentication.
	Claimed string `json:"claimed,omitempty"`
	// Count is the number of repeated or missing events between Since and Time.
	Count int       `json:"count,omitempty"`
	Since time.Time `json:"since,omitzero"`
}

// OK is the result of a request that succeeded.
const OK = "OK"

// Kind classifies records. It decides whether they are aggregated and how long they are kept.
type Kind string

// Records of the first two kinds are never aggregated, and the others never displace them.
const (
	KindChange         Kind = "change"         // a change that was made, or may have been
	KindLog            Kind = "log"            // start, stop and gaps of the log itself
	KindRejected       Kind = "rejected"       // a change that was denied, failed or was only validated
	KindDenial         Kind = "denial"         // any other denied request
	KindAuthentication Kind = "authentication" // successful or failed
	KindClient         Kind = "client"         // a routine operation of a producer or consumer
	KindOmitted        Kind = "omitted"        // a gap that affects only aggregated kinds
)

// expendable reports whether the size bound removes records of this kind first. Records without a
// kind, which earlier releases wrote, are kept like changes.
func (k Kind) expendable() bool {
	return k == KindRejected || k == KindDenial || k == KindAuthentication || k == KindClient || k == KindOmitted
}

// Outcome says whether a request took effect.
type Outcome string

// The outcomes.
const (
	Done    Outcome = "done"
	Denied  Outcome = "denied"  // the client was not authenticated or lacked a permission
	Failed  Outcome = "failed"  // it had no effect, for another reason
	Unknown Outcome = "unknown" // it may have taken effect or still do so, as after a timeout
)

// kindOfChange returns the kind of a requested change that has this outcome.
func kindOfChange(o Outcome) Kind {
	if o == Done || o == Unknown {
		return KindChange
	}
	return KindRejected
}

// The "request" of records about the log itself.
const (
	Started  = "AuditStart"
	Stopped  = "AuditStop"
	Gap      = "AuditGap"
	Disabled = "AuditDisabled"
)

// The "result" of gap records.
const (
	gapUncleanStop = "UNCLEAN_STOP"
	gapTornLine    = "TORN_LINE"
	gapDropped     = "EVENTS_DROPPED"
	gapWriteFailed = "WRITE_FAILED"
	gapSyncFailed  = "SYNC_FAILED"
	gapTruncated   = "FILE_TRUNCATED"
	gapReduced     = "FILE_REDUCED"
	gapRemoved     = "FILE_REMOVED"
)

func logEvent(request, result string, what ...string) Event {
	return Event{Time: time.Now().UTC(), Request: request, What: what, Result: result, Kind: KindLog}
}

// Limits of a text that a client chooses, in bytes. A longer one is cut and ends with "…".
const (
	textMax       = 512
	changeTextMax = 16 << 10 // an item of a change
)

// normalize fills in defaults and copies the texts, so that no request stays in memory.
func (e *Event) normalize() {
	if e.Outcome == "" && e.Kind != KindLog && e.Kind != KindOmitted {
		if e.Outcome = Denied; e.Result == OK {
			e.Outcome = Done
		}
	}
	if e.Kind == "" {
		if e.Kind = KindChange; e.Outcome == Denied || e.Outcome == Failed {
			e.Kind = KindDenial
		}
	}
	for _, text := range []*string{&e.User, &e.Request, &e.Result, &e.Mechanism, &e.Claimed} {
		*text = cut(*text, textMax)
	}
	limit := changeTextMax
	if e.Kind.expendable() {
		limit = textMax
	}
	what := make([]string, len(e.What))
	for i := range what {
		what[i] = cut(e.What[i], limit)
	}
	e.What = what
}

func cut(s string, limit int) string {
	if len(s) <= limit {
		return strings.Clone(s)
	}
	return s[:limit] + "…"
}

// size estimates the memory of a queued event.
func (e *Event) size() int {
	const fixed, perItem = 320, 16
	n := fixed + len(e.User) + len(e.Request) + len(e.Result) + len(e.Mechanism) + len(e.Claimed)
	for _, item := range e.What {
		n += perItem + len(item)
	}
	return n
}
