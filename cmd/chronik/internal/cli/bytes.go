package cli

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"chronik/protocol/text"
)

// ByteSize is a flag value for a number of bytes, such as 512, 64KiB or 2GiB. Zero selects a
// computed default.
type ByteSize int64

// sizeUnits is sorted by size.
var sizeUnits = []struct {
	suffix string
	bytes  int64
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}}

// Set implements pflag.Value.
func (b *ByteSize) Set(s string) error {
	n, err := text.Size(s)
	if err != nil {
		return err
	}
	if n == 0 {
		return errors.New("the size must be more than 0; leave it out for the default")
	}
	*b = ByteSize(n)
	return nil
}

// String implements pflag.Value.
func (b *ByteSize) String() string {
	if *b == 0 {
		return ""
	}
	for _, u := range slices.Backward(sizeUnits) {
		if int64(*b)%u.bytes == 0 {
			return fmt.Sprintf("%d%s", int64(*b)/u.bytes, u.suffix)
		}
	}
	return strconv.FormatInt(int64(*b), 10)
}

// Type implements pflag.Value; it names the value in the help.
func (b *ByteSize) Type() string { return "size" }

// BytesText formats a number of bytes with a binary unit.
func BytesText(n int64) string {
	for _, u := range slices.Backward(sizeUnits) {
		if n >= u.bytes {
			return fmt.Sprintf("%.1f%s", float64(n)/float64(u.bytes), u.suffix)
		}
	}
	return strconv.FormatInt(n, 10) + " bytes"
}
