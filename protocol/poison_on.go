//go:build invariants || race

package protocol

// poison overwrites released memory, so that a use after release fails immediately instead of
// causing rare corruption.
func poison(b []byte) {
	for i := range b {
		b[i] = 0xdb
	}
}
