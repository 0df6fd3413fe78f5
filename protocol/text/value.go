package text

import (
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// quotes are pairs that shells and editors leave around a value.
var quotes = []struct{ left, right string }{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}}

// Word parses a single-line value. It strips surrounding white space and quotes.
func Word(s string) (string, error) {
	word := strings.TrimFunc(s, func(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' })
	for _, q := range quotes {
		if inner, ok := strings.CutPrefix(word, q.left); ok {
			if inner, ok = strings.CutSuffix(inner, q.right); ok {
				word = inner
				break
			}
		}
	}
	if strings.HasPrefix(word, `"`) || strings.HasSuffix(word, `"`) {
		return "", fmt.Errorf("%q has an unmatched quote", s)
	}
	if strings.ContainsFunc(word, unicode.IsControl) {
		return "", fmt.Errorf("%q contains a control character, such as a line break", s)
	}
	return word, nil
}

// List parses values separated by commas, semicolons or white space. It drops empty values.
func List(s string) ([]string, error) {
	word, err := Word(s)
	if err != nil || strings.ContainsAny(word, `"'`) {
		word = s // Each value is quoted, or has its own line.
	}
	var list []string
	for item := range strings.FieldsFuncSeq(word, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) }) {
		if item, err = Word(item); err != nil {
			return nil, err
		}
		if item != "" {
			list = append(list, item)
		}
	}
	return list, nil
}

// Bool parses true or false, yes or no, on or off, 1 or 0.
func Bool(s string) (bool, error) {
	word, err := Word(s)
	if err != nil {
		return false, err
	}
	switch strings.ToLower(word) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither true nor false", s)
}

// quantity is a number with a unit, as at the beginning of 1.5 GiB or 2h30m.
var quantity = regexp.MustCompile(`^([0-9]+(?:\.[0-9]+)?)\s*([\pL]*)\s*`)

// scaled returns number times unit; ok is false on overflow.
func scaled(number string, unit int64) (n int64, ok bool) {
	if whole, err := strconv.ParseInt(number, 10, 64); err == nil {
		return whole * unit, whole <= math.MaxInt64/unit
	}
	f, err := strconv.ParseFloat(number, 64)
	f = math.Round(f * float64(unit))
	return int64(f), err == nil && f < math.MaxInt64
}

// Size parses a number of bytes, such as 512, 64KiB or 2GB. All units are powers of 1024, however
// they are spelled.
func Size(s string) (int64, error) {
	wrong := fmt.Errorf("%q is not a size like 512, 64KiB, 256MiB or 2GiB", s)
	word, err := Word(s)
	if err != nil {
		return 0, err
	}
	part := quantity.FindStringSubmatch(word)
	if part == nil || len(part[0]) != len(word) {
		return 0, wrong
	}
	unit := int64(1)
	switch strings.ToLower(part[2]) {
	case "", "b", "byte", "bytes":
		if strings.Contains(part[1], ".") {
			return 0, wrong
		}
	case "k", "kb", "ki", "kib":
		unit = 1 << 10
	case "m", "mb", "mi", "mib":
		unit = 1 << 20
	case "g", "gb", "gi", "gib":
		unit = 1 << 30
	case "t", "tb", "ti", "tib":
		unit = 1 << 40
	default:
		return 0, wrong
	}
	n, ok := scaled(part[1], unit)
	if !ok || n > math.MaxInt64/4 {
		return 0, wrong
	}
	return n, nil
}

// timeUnits are the units of [Duration], in lower case. Go's own syntax is tried first.
var timeUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond, "milliseconds": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour, "days": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour, "weeks": 7 * 24 * time.Hour,
}

// Duration parses a duration such as 250ms, 1h30m, 7d or 5 minutes.
func Duration(s string) (time.Duration, error) {
	word, err := Word(s)
	if err != nil {
		return 0, err
	}
	if d, err := time.ParseDuration(word); err == nil {
		return d, nil
	}
	wrong := fmt.Errorf("%q is not a duration like 500ms, 30s, 5m, 12h or 7d", s)
	rest, negative := strings.CutPrefix(word, "-")
	if _, err := strconv.ParseFloat(rest, 64); err == nil {
		return 0, fmt.Errorf("%q has no unit: write %ss for seconds, or %sms", s, word, word)
	}
	if rest == "" {
		return 0, wrong
	}
	sum := time.Duration(0)
	for rest != "" {
		part := quantity.FindStringSubmatch(rest)
		if part == nil || part[2] == "M" { // M could mean months or minutes.
			return 0, wrong
		}
		unit, ok := timeUnits[strings.ToLower(part[2])]
		if !ok {
			return 0, wrong
		}
		n, ok := scaled(part[1], int64(unit))
		if sum += time.Duration(n); !ok || sum < 0 {
			return 0, wrong
		}
		rest = rest[len(part[0]):]
	}
	if negative {
		sum = -sum
	}
	return sum, nil
}

// bracketed is an IPv6 address with or without a port.
var bracketed = regexp.MustCompile(`^\[[^][]+\](:[^][]*)?$`)

// Address parses HOST:PORT, or a URL such as http://HOST:PORT/. A missing port becomes defaultPort,
// unless that is empty.
func Address(s, defaultPort string) (string, error) {
	addr, err := Word(s)
	if err != nil {
		return "", err
	}
	if scheme, rest, ok := strings.Cut(addr, "://"); ok {
		switch strings.ToLower(scheme) {
		case "http", "tcp", "kafka", "plaintext":
		default:
			return "", fmt.Errorf("%q: scheme %s is not supported; write HOST:PORT", s, scheme)
		}
		addr, _, _ = strings.Cut(rest, "/")
	}
	if strings.ContainsFunc(addr, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`/,;@"`, r) }) ||
		strings.ContainsAny(addr, "[]") && !bracketed.MatchString(addr) {
		return "", fmt.Errorf("%q is not HOST:PORT", s)
	}
	if defaultPort == "" || addr == "" {
		return addr, nil
	}
	host, port := splitPort(addr)
	if port == "" {
		port = defaultPort
	}
	if n, err := strconv.Atoi(port); err == nil && n > math.MaxUint16 {
		return "", fmt.Errorf("%q: the port must be at most %d", s, math.MaxUint16)
	}
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return host + ":" + port, nil
}

// splitPort splits an address whose port may be missing. An IPv6 address without brackets
// has none.
func splitPort(addr string) (host, port string) {
	if inner, rest, ok := strings.Cut(strings.TrimPrefix(addr, "["), "]"); ok {
		return inner, strings.TrimPrefix(rest, ":")
	}
	if strings.Count(addr, ":") > 1 {
		return addr, ""
	}
	host, port, _ = strings.Cut(addr, ":")
	return host, port
}

// Path parses a file or directory name. A leading ~ is the home directory.
func Path(s string) (string, error) {
	path, err := Word(s)
	if err != nil {
		return "", err
	}
	first, rest, _ := strings.Cut(path, "/")
	switch {
	case first == "~":
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%q: %w", s, err)
		}
		path = strings.TrimSuffix(home+"/"+rest, "/")
	case strings.HasPrefix(first, "~"), strings.Contains(path, "${"), strings.HasPrefix(path, "$"):
		if _, err := os.Lstat(path); err != nil {
			return "", fmt.Errorf("%q: environment variables and ~user are not expanded; write the full path", s)
		}
	}
	if path == s {
		return path, nil
	}
	// Earlier releases took the name literally and may have left data there.
	if _, err := os.Lstat(s); err == nil {
		return "", fmt.Errorf("%q exists under this literal name, including its spaces, quotes or ~; to use it, rename it to %q", s, path)
	} else if !errors.Is(err, os.ErrNotExist) {
		return "", fmt.Errorf("%q: %w", s, err)
	}
	return path, nil
}
