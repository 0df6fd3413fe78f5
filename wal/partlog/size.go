package partlog

// Bytes returns the size of the partition's record batches in this replica: those in files,
// including files below the log start that are not removed yet, and those only in memory. The first
// call after open loads the directory.
func (v *View) Bytes() (int64, error) {
	if v.dropped {
		return 0, nil
	}
	files, err := v.log.loadedFiles(v)
	if err != nil {
		return 0, err
	}
	total := v.dirtyBytes(v.end) + extentBytes(files.spill)
	for i := range files.segs {
		total += files.segs[i].size
	}
	return total, nil
}
