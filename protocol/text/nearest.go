package text

import "strings"

// Nearest returns the element of names that name is most likely a typo of, or "" if none is close.
func Nearest(name string, names []string) string {
	nearest, least := "", 2+len(name)/5
	for _, n := range names {
		d := distance(strings.ToLower(name), n)
		if strings.HasPrefix(n, name) && name != "" {
			d = 1
		}
		if d < least && d < len(n) {
			nearest, least = n, d
		}
	}
	return nearest
}

// distance returns the Levenshtein distance between a and b.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		corner := row[0] // of the row above
		row[0] = i + 1
		for j := range len(b) {
			replaced := corner
			if a[i] != b[j] {
				replaced++
			}
			corner = row[j+1]
			row[j+1] = min(replaced, row[j]+1, corner+1)
		}
	}
	return row[len(b)]
}
