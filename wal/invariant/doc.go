// Package invariant provides assertions that are compiled in only under the build tags "invariants"
// or "race". An assertion states something that only a bug can violate. Input from a disk or the
// network is never asserted; it is validated and rejected with an error.
package invariant
