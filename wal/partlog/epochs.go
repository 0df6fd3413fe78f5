package partlog

import "slices"

// EpochStart is one row of a partition's epoch table (KIP-101): the first
// offset that was appended in a leader epoch.
type EpochStart struct {
	Epoch int32
	Start int64
}

// Results of EndOffsetForEpoch for a negative epoch.
const (
	UndefinedEpoch  int32 = -1
	UndefinedOffset int64 = -1
)

// EndOffsetForEpoch returns the largest known epoch that is not above epoch,
// and the offset after its last record. An epoch above all known ones has no
// records yet, so it ends where the log ends (R8); the caller has checked
// that such an epoch exists. An epoch below all known ones ends where the
// first known one begins. A negative epoch is undefined.
// Source: KIP-320, Kafka protocol OffsetForLeaderEpoch.
func (v *View) EndOffsetForEpoch(epoch int32) (foundEpoch int32, endOffset int64) {
	rows := v.epochs
	if epoch < 0 {
		return UndefinedEpoch, UndefinedOffset
	}
	if len(rows) == 0 || epoch >= rows[len(rows)-1].Epoch {
		return epoch, v.end
	}
	i := epochIndexByEpoch(rows, epoch)
	if i < 0 {
		return epoch, rows[0].Start
	}
	return rows[i].Epoch, rows[i+1].Start
}

// epochIndexByEpoch returns the last row with an epoch not above epoch, or -1.
func epochIndexByEpoch(rows []EpochStart, epoch int32) int {
	i := len(rows) - 1
	for i >= 0 && rows[i].Epoch > epoch {
		i--
	}
	return i
}

// epochOf returns the epoch of the record at offset, false if the table does
// not reach down to it.
func (v *View) epochOf(offset int64) (int32, bool) {
	for _, row := range slices.Backward(v.epochs) {
		if row.Start <= offset {
			return row.Epoch, true
		}
	}
	return 0, false
}

// trimEpochs returns the rows that are needed from logStart on.
func trimEpochs(rows []EpochStart, logStart int64) []EpochStart {
	for len(rows) > 1 && rows[1].Start <= logStart {
		rows = rows[1:]
	}
	return rows
}
