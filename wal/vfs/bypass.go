package vfs

// BypassCache requests direct I/O for f where the platform and file system support it: for
// whole-block writes and large writes, or for large reads if f is read-only. It does not change
// what is written, when it is durable or what reads return. It is a hint for files such as logs,
// which are written once in large pieces and read at most once. Caching them would only evict other
// data, and filling new pages takes several times the CPU time of the transfer. Goroutine-safe.
//
// A read qualifies if its offset and buffer are aligned to 4 KiB and the buffer has capacity for
// whole blocks. Bytes beyond the buffer's length are overwritten.
func BypassCache(f File) {
	if b, ok := f.(interface{ bypassCache() }); ok {
		b.bypassCache()
	}
}
