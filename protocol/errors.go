package protocol

import (
	"errors"
	"fmt"
)

// ErrMalformed means that a request cannot be decoded. Kafka then closes the connection. The
// concrete error is a [*DecodeError].
var ErrMalformed = errors.New("malformed request")

// ErrUnsupportedVersion means that this package has no codec for the version. The concrete error is
// a [*VersionError].
var ErrUnsupportedVersion = errors.New("unsupported version")

// ErrResponseTooLarge means that a response does not fit the 31 bits of its frame size.
var ErrResponseTooLarge = errors.New("response exceeds the maximum frame size")

// DecodeError is an [ErrMalformed] that names what could not be read.
type DecodeError struct {
	Key     APIKey
	Version int16
	// Field is the name of the field at fault in Kafka's schema.
	Field string
}

// Error implements error.
func (e *DecodeError) Error() string {
	return fmt.Sprintf("%v v%d: %v: %s", e.Key, e.Version, ErrMalformed, e.Field)
}

// Is makes errors.Is(err, ErrMalformed) true.
func (e *DecodeError) Is(target error) bool { return target == ErrMalformed }

// VersionError is an [ErrUnsupportedVersion] with the API and version.
type VersionError struct {
	Key     APIKey
	Version int16
}

// Error implements error.
func (e *VersionError) Error() string {
	return fmt.Sprintf("%v v%d: %v", e.Key, e.Version, ErrUnsupportedVersion)
}

// Is makes errors.Is(err, ErrUnsupportedVersion) true.
func (e *VersionError) Is(target error) bool { return target == ErrUnsupportedVersion }
