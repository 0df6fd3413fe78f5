package batch

import (
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
)

// ErrShort is returned by [Next] when the bytes end before the batch does: a
// torn tail in a log, or a fetch that was cut by its byte limit. It is not a
// sign of damage.
var ErrShort = errors.New("record batch: bytes end before the batch does")

// Error says why bytes were refused. Kind is the Kafka error that a client is
// told; errors.Is(err, kerr.CorruptMessage) and the like work on it.
type Error struct {
	// Kind is the Kafka error code for a client, never nil.
	Kind *kerr.Error
	// Reason is a sentence fragment for logs and ProduceResponse.ErrorMessage.
	Reason string
	// Records are those at fault, in order; none if the whole batch is
	// (ProduceResponse.RecordErrors, KIP-467). Clients may send the others again.
	Records []BadRecord
	// Err is the cause below, such as a codec's error; may be nil.
	Err error
}

// BadRecord is a record that was refused.
type BadRecord struct {
	// Index counts the records of the batch from 0.
	Index  int32
	Reason string
}

// maxBadRecords bounds how many are named: a small batch may hold millions. A client that
// sends the others again is told of the next ones.
const maxBadRecords = 10_000

// Error implements error.
func (e *Error) Error() string {
	s := "record batch: " + e.Reason
	if len(e.Records) > 0 {
		s += " (record " + strconv.Itoa(int(e.Records[0].Index))
		if n := len(e.Records) - 1; n > 0 {
			s += " and " + strconv.Itoa(n) + " more"
		}
		s += ")"
	}
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	return s
}

// Unwrap gives errors.Is and errors.As both the Kafka error and the cause.
func (e *Error) Unwrap() []error {
	if e.Err == nil {
		return []error{e.Kind}
	}
	return []error{e.Kind, e.Err}
}

// invalidKind is the answer to records that no consumer could read. It is not
// retriable, unlike CORRUPT_MESSAGE: the CRC fits, so the client really sent this.
var invalidKind = kerr.InvalidRecord

func corrupt(reason string) error {
	return &Error{Kind: kerr.CorruptMessage, Reason: reason}
}

func invalid(reason string) error {
	return &Error{Kind: kerr.InvalidRecord, Reason: reason}
}

func invalidRecord(index int32, reason string) error {
	return refuseRecord(nil, index, kerr.InvalidRecord, reason)
}

// refuseRecord adds a record to those that are at fault; e is nil for the first one. As in
// Kafka, one with a bad timestamp decides what the batch is refused for.
func refuseRecord(e *Error, index int32, kind *kerr.Error, reason string) *Error {
	switch {
	case e == nil:
		e = &Error{Kind: kind, Reason: reason}
	case kind == kerr.InvalidTimestamp && e.Kind != kind:
		e.Kind, e.Reason = kind, reason
	}
	if len(e.Records) < maxBadRecords {
		e.Records = append(e.Records, BadRecord{index, reason})
	}
	return e
}

// What is wrong with the records of a batch, whoever finds out.
var (
	errBytesRemain = invalid("bytes remain after the last record")
	errTooLarge    = tooLarge("records decompress to more than the broker's limit")
)

// malformed is the answer to records that do not decompress.
func malformed(codec Codec, err error) error {
	return &Error{Kind: invalidKind, Reason: "records do not decompress as " + codec.String(), Err: err}
}

func tooLarge(reason string) error {
	return &Error{Kind: kerr.MessageTooLarge, Reason: reason}
}
