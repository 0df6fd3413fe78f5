package entry

import (
	"errors"
	"fmt"
)

// Causes of an [InvalidError].
var (
	// ErrTruncated reports that the bytes end inside a field.
	ErrTruncated = errors.New("data is truncated inside a field")
	// ErrTrailing reports that bytes follow the last item.
	ErrTrailing = errors.New("trailing bytes after the last item")
	// ErrNotCanonical reports that a value is not in its one allowed encoding.
	ErrNotCanonical = errors.New("value is not in its shortest encoding")
	// ErrRange reports that a value is outside its field's range.
	ErrRange = errors.New("value out of range")
	// ErrFencePosition reports that a fence is not the first item of its entry.
	ErrFencePosition = errors.New("fence is not the first item")
	// ErrNotAlone reports that an item that must be alone shares its entry with others.
	ErrNotAlone = errors.New("item must be the only one in its entry")
	// ErrTooLarge reports that an entry is longer than MaxBytes.
	ErrTooLarge = errors.New("entry exceeds the size limit")
	// ErrNoItems reports that an entry holds no item.
	ErrNoItems = errors.New("entry has no items")
)

// VersionError is returned for an entry of a format version that this binary
// or the shard's level does not know.
type VersionError struct {
	Version uint8 // as found in the entry
	Max     uint8 // highest version that is accepted
}

// Error names both versions.
func (e *VersionError) Error() string {
	return fmt.Sprintf("entry format version %d, highest accepted is %d", e.Version, e.Max)
}

// KindError is returned for an item kind that the entry's version does not have.
type KindError struct {
	Kind Kind
}

// Error names the kind.
func (e *KindError) Error() string {
	return fmt.Sprintf("entry item of unknown kind %d", uint8(e.Kind))
}

// InvalidError is returned for bytes that are not an entry.
type InvalidError struct {
	Item int   // position of the item, -1 for the header
	Kind Kind  // the item's kind, 0 for the header
	Err  error // one of the causes of this package
}

// Error names the item and the cause.
func (e *InvalidError) Error() string {
	if e.Item < 0 {
		return fmt.Sprintf("entry header: %v", e.Err)
	}
	return fmt.Sprintf("entry item %d (%s): %v", e.Item, e.Kind, e.Err)
}

// Unwrap returns the cause.
func (e *InvalidError) Unwrap() error { return e.Err }
