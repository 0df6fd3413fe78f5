package topicconfig

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// setter parses a value, checks its range and stores it in the Config. The
// error is the reason alone; the caller adds the key.
type setter func(c *Config, value string) error

func intBetween(field func(*Config) *int64, low, high int64) setter {
	return func(c *Config, value string) error {
		n, err := parseInt(value, low, high)
		if err != nil {
			return err
		}
		*field(c) = n
		return nil
	}
}

func parseInt(value string, low, high int64) (int64, error) {
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a number of the expected type", value)
	}
	if n < low {
		return 0, fmt.Errorf("value %d must be at least %d", n, low)
	}
	if n > high {
		return 0, fmt.Errorf("value %d must be no more than %d", n, high)
	}
	return n, nil
}

func ratio(field func(*Config) *float64) setter {
	return func(c *Config, value string) error {
		f, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if err != nil {
			return fmt.Errorf("%q is not a number of the expected type", value)
		}
		// The negated form also refuses NaN.
		if !(f >= 0 && f <= 1) {
			return fmt.Errorf("value %s must be between 0 and 1", value)
		}
		*field(c) = f
		return nil
	}
}

// oneOf stores the position of the value in names.
func oneOf[E ~uint8](field func(*Config) *E, names []string) setter {
	return func(c *Config, value string) error {
		i := slices.Index(names, value)
		if i < 0 {
			return fmt.Errorf("%q must be one of %s", value, strings.Join(names, ", "))
		}
		*field(c) = E(i) //nolint:gosec // names has a handful of entries
		return nil
	}
}

// met accepts every number in the range and stores nothing: the behaviour does not
// depend on the value.
func met(low, high int64) setter {
	return func(_ *Config, value string) error {
		_, err := parseInt(value, low, high)
		return err
	}
}

// splitList splits a LIST value as Kafka does: by comma, blanks around the
// elements dropped, an empty string is the empty list.
func splitList(value string) []string {
	if strings.TrimSpace(value) == "" {
		return nil
	}
	parts := strings.Split(value, ",")
	for i := range parts {
		parts[i] = strings.TrimSpace(parts[i])
	}
	return parts
}

// accepted validates a boolean and stores nothing.
func accepted(_ *Config, value string) error {
	_, err := parseBool(value)
	return err
}

// onlyFalse rejects true with the given reason.
func onlyFalse(reason string) setter {
	return func(_ *Config, value string) error {
		v, err := parseBool(value)
		if v {
			return errors.New(reason)
		}
		return err
	}
}

func parseBool(value string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(value)) {
	case "false":
		return false, nil
	case "true":
		return true, nil
	default:
		return false, fmt.Errorf("%q must be true or false", value)
	}
}

// gzipLevel accepts 1 to 9, or -1 for the codec's default.
func gzipLevel(_ *Config, value string) error {
	n, err := parseInt(value, -1, 9)
	if n == 0 && err == nil {
		return errors.New("value 0 must be between 1 and 9, or -1")
	}
	return err
}

func setCleanup(c *Config, value string) error {
	var p CleanupPolicy
	for _, s := range splitList(value) {
		switch s {
		case "delete":
			p |= CleanupDelete
		case "compact":
			p |= CleanupCompact
		default:
			return fmt.Errorf("%q must be one of compact, delete", s)
		}
	}
	c.Cleanup = p
	return nil
}

// setRetentionBytes accepts any number. All negative values mean no limit.
func setRetentionBytes(c *Config, value string) error {
	n, err := parseInt(value, math.MinInt64, math.MaxInt64)
	if err != nil {
		return err
	}
	c.RetentionBytes = max(n, Unlimited)
	return nil
}

// setMaxMessageBytes accepts Kafka's range and stores the limit that takes effect.
func setMaxMessageBytes(c *Config, value string) error {
	n, err := parseInt(value, 0, maxInt)
	if err != nil {
		return err
	}
	c.MaxMessageBytes = min(n, MaxMessageBytesCap)
	return nil
}
