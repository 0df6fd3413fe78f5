package experiment

import "slices"

// Shrink returns a small subset of ids for which fails still returns true, by delta debugging
// (Zeller, Hildebrandt: Simplifying and Isolating Failure-Inducing Input). If fails is
// deterministic, no single ID can be removed from the result. Shrink returns ids if the full set
// does not fail, and stops at the first error.
func Shrink(ids []int, fails func(ids []int) (bool, error)) ([]int, error) {
	if bad, err := fails(ids); err != nil || !bad {
		return ids, err
	}
	if bad, err := fails([]int{}); err != nil || bad {
		return []int{}, err // it fails without any fault
	}
	parts := 2
	for len(ids) > 1 {
		smaller, err := smallerPart(ids, parts, fails)
		if err != nil {
			return ids, err
		}
		switch {
		case smaller != nil:
			ids = smaller
			parts = max(2, min(parts-1, len(ids)))
		case parts >= len(ids):
			return ids, nil
		default:
			parts = min(2*parts, len(ids))
		}
	}
	return ids, nil
}

// smallerPart returns ids without one of its parts, if that fails as well. With two
// parts this also tries each part alone.
func smallerPart(ids []int, parts int, fails func([]int) (bool, error)) ([]int, error) {
	for i := range parts {
		from, to := i*len(ids)/parts, (i+1)*len(ids)/parts
		rest := slices.Concat(ids[:from], ids[to:])
		if len(rest) == 0 {
			continue
		}
		bad, err := fails(rest)
		if err != nil {
			return nil, err
		}
		if bad {
			return rest, nil
		}
	}
	return nil, nil
}
