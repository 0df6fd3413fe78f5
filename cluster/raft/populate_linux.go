package raft

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// populate asks the kernel to map b's whole capacity in one call. Otherwise the first write to 512
// KiB causes 128 page faults, which cost more than the write itself.
func populate(b []byte) {
	const page = 4 << 10
	b = b[:cap(b)]
	skip := int(-uintptr(unsafe.Pointer(&b[0])) % page)
	if whole := (len(b) - skip) &^ (page - 1); whole > 0 {
		_ = unix.Madvise(b[skip:skip+whole], unix.MADV_POPULATE_WRITE) // older kernels do not know it
	}
}
