package runtime

import (
	"bytes"
	goruntime "runtime"
)

// stacksPause is the pause after a stack dump, as a multiple of the dump's duration.
const stacksPause = 100

// stacks takes rate-limited stack dumps of workers for one owner. A dump stops the whole process
// and takes longer on a busy machine, where long turns are also most frequent. Dumps therefore use
// at most 1% of the time; a call during the pause returns nil.
type stacks struct{ next int64 }

func (s *stacks) of(goroutine string) []byte {
	began := realNanos()
	if began < s.next {
		return nil
	}
	stack := stackOf(goroutine)
	ended := realNanos()
	s.next = ended + stacksPause*(ended-began)
	return stack
}

// stackOf returns the stack of one goroutine, or of all if it is not found.
func stackOf(goroutine string) []byte {
	buf := make([]byte, 256<<10)
	buf = buf[:goruntime.Stack(buf, true)]
	if goroutine == "" {
		return buf
	}
	for part := range bytes.SplitSeq(buf, []byte("\n\n")) {
		if bytes.HasPrefix(part, []byte(goroutine)) {
			return bytes.Clone(part)
		}
	}
	return buf[:min(len(buf), 16<<10)]
}
