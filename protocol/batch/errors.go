package batch

import (
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
)

// ErrShort is returned by [Next] when the bytes end before the batch does: a torn tail in a log, or
// a fetch that its byte limit truncated. It does not indicate corruption.
var ErrShort = errors.New("record batch: bytes end before the batch does")

// Error says why a batch was rejected. errors.Is matches its Kind, as in errors.Is(err,
// kerr.CorruptMessage).
type Error struct {
	// Kind is the Kafka error code for a client, never nil.
	Kind *kerr.Error
	// Reason is a sentence fragment for logs and ProduceResponse.ErrorMessage.
	Reason string
	// Records lists the invalid records in order (KIP-467), and is empty if the whole batch is
	// invalid. Clients may resend the others.
	Records []BadRecord
	// Err is the underlying cause, such as a codec's error. It may be nil.
	Err error
}

// BadRecord is a rejected record.
type BadRecord struct {
	// Index counts the records of the batch from 0.
	Index  int32
	Reason string
}

// maxBadRecords bounds Error.Records, because a small batch may hold millions of records. A client
// that resends the others learns of the next ones.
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

// invalidKind is the error for records that no consumer could read. Unlike CORRUPT_MESSAGE it is
// not retriable: the CRC matches, so the client really sent these bytes.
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

// refuseRecord adds an invalid record to e, which is nil for the first one. As in Kafka, an invalid
// timestamp determines the batch's error.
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

// Errors that both the streaming and the in-memory check return.
var (
	errBytesRemain = invalid("bytes remain after the last record")
	errTooLarge    = tooLarge("records decompress to more than the broker's limit")
)

// malformed returns the error for records that cannot be decompressed.
func malformed(codec Codec, err error) error {
	return &Error{Kind: invalidKind, Reason: "records do not decompress as " + codec.String(), Err: err}
}

func tooLarge(reason string) error {
	return &Error{Kind: kerr.MessageTooLarge, Reason: reason}
}
