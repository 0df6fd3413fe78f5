package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"chronik/actors/broker"
	"chronik/protocol/text"
)

// exactFlags are the string flags that are not normalized.
var exactFlags = []string{"key", "key-separator", "format", "group", "fault-command", "heal-command"}

// normalized is a flag value that accepts common spellings, such as units and quotes, and converts
// them to the form that the flag's own type parses.
type normalized struct {
	pflag.Value
	read func(string) (string, error)
}

// Set implements pflag.Value.
func (v *normalized) Set(s string) error {
	s, err := v.read(s)
	if err != nil {
		return err
	}
	return v.Value.Set(s)
}

// IsBoolFlag tells pflag that a switch needs no value.
func (v *normalized) IsBoolFlag() bool { return v.Type() == "bool" }

// NormalizeAllFlags applies NormalizeFlags to a command and all commands below it.
func NormalizeAllFlags(cmd *cobra.Command) {
	NormalizeFlags(cmd.Flags())
	for _, sub := range cmd.Commands() {
		NormalizeAllFlags(sub)
	}
}

// NormalizeFlags makes flags accept common spellings. That also covers environment variables and
// configuration keys that are set through the flags.
func NormalizeFlags(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		read := readerOf(f)
		if read == nil {
			return
		}
		if f.DefValue == "0s" || f.DefValue == "[]" {
			f.DefValue = "" // omit the zero default from help
		}
		f.Value = &normalized{f.Value, read}
	})
}

// readerOf returns a flag's normalizer, or nil if it needs none. For a string, the value's name in
// the help text selects it.
func readerOf(f *pflag.Flag) func(string) (string, error) {
	if f.Name == "super-users" {
		return principalList
	}
	switch f.Value.Type() {
	case "bool":
		return convert(text.Bool, strconv.FormatBool)
	case "duration":
		return convert(text.Duration, time.Duration.String)
	case "intSlice", "int32Slice", "uintSlice", "stringSlice":
		return convert(text.List, Joined)
	case "int", "int16", "int32", "int64", "uint", "uint64":
		if strings.HasSuffix(f.Name, "-bytes") {
			return convert(text.Size, func(n int64) string { return strconv.FormatInt(n, 10) })
		}
		return wholeNumber
	case "string":
		if slices.Contains(exactFlags, f.Name) {
			return nil
		}
		switch name, _ := pflag.UnquoteUsage(f); name {
		case "file", "directory":
			return text.Path
		case "address":
			return func(s string) (string, error) { return text.Address(s, "") }
		}
		return text.Word
	}
	return nil
}

// convert builds a normalizer from a parser and a formatter.
func convert[T any](read func(string) (T, error), write func(T) string) func(string) (string, error) {
	return func(s string) (string, error) {
		v, err := read(s)
		if err != nil {
			return "", err
		}
		return write(v), nil
	}
}

// Addresses parses a list of HOST[:PORT].
func Addresses(list, defaultPort string) ([]string, error) {
	all, err := text.List(list)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%q has an empty address and no other", list)
	}
	for i := range all {
		if all[i], err = text.Address(all[i], defaultPort); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Hosts returns the hosts of those addresses that have the form HOST:PORT.
func Hosts(addrs []string) (hosts []string) {
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// Joined joins a list with commas.
func Joined(list []string) string { return strings.Join(list, ",") }

// wholeNumber normalizes an integer. Leading zeros do not make it octal.
func wholeNumber(s string) (string, error) {
	word, err := text.Word(s)
	if err != nil {
		return "", err
	}
	sign, digits := "", word
	if strings.HasPrefix(word, "-") || strings.HasPrefix(word, "+") {
		sign, digits = word[:1], word[1:]
	}
	if _, err := strconv.ParseInt(digits, 10, 64); err == nil {
		word = sign + cmp.Or(strings.TrimLeft(digits, "0"), "0")
	} else if _, err := strconv.ParseInt(word, 0, 64); errors.Is(err, strconv.ErrSyntax) {
		return "", fmt.Errorf("%q is not a whole number", s)
	}
	return word, nil
}

// CheckBoolArgs rejects a boolean flag followed by a value, as in "--chaos false", where pflag
// would take the value as an argument.
func CheckBoolArgs(cmd *cobra.Command, args []string) error {
	for i, arg := range args[:max(0, len(args)-1)] {
		name, long := strings.CutPrefix(arg, "--")
		if arg == "--" {
			return nil
		}
		f := cmd.Flags().Lookup(name)
		if !long || f == nil || f.Value.Type() != "bool" {
			continue
		}
		if value := strings.ToLower(args[i+1]); value == "true" || value == "false" {
			return WithHint(cmd, fmt.Errorf("--%s takes its value after an equals sign: --%s=%s", name, name, value))
		}
	}
	return nil
}

// IsRemote reports whether addr may be on another machine.
func IsRemote(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || host == "localhost" {
		return false // broker.Config.Validate reports an invalid address
	}
	ip, err := netip.ParseAddr(host)
	return err != nil || !ip.IsLoopback()
}

// EnvPrefix is the prefix of Chronik's environment variables.
const EnvPrefix = "CHRONIK_"

// Pair is a KEY=VALUE argument.
type Pair struct{ Key, Value string }

// ParsePairs parses the KEY=VALUE arguments of a flag.
func ParsePairs(flag string, args []string) ([]Pair, error) {
	var pairs []Pair
	for _, a := range args {
		k, v, ok := strings.Cut(a, "=")
		if !ok || k == "" {
			return nil, Usagef("%s %q is not KEY=VALUE", flag, a)
		}
		pairs = append(pairs, Pair{k, v})
	}
	return pairs, nil
}

// nextPrincipal matches the start of a further principal in a list, with the separators and the
// quotes between the two.
var nextPrincipal = regexp.MustCompile(`["'”’]?[\s,;]+["'“‘]?User:`)

// principalList reads --super-users and returns it as a CSV record, which pflag expects. Unlike in
// other lists, a space separates two values only before "User:", because subjects contain spaces.
func principalList(s string) (string, error) {
	list, err := text.Word(nextPrincipal.ReplaceAllString(strings.TrimSpace(s), ";User:"))
	if err != nil {
		return "", err
	}
	principals := broker.ParseSuperUsers([]string{list})
	for i, p := range principals {
		principals[i] = `"` + strings.ReplaceAll(p, `"`, `""`) + `"`
	}
	return Joined(principals), nil
}

// ByteSize is a flag value for a number of bytes, such as 512, 64KiB or 2GiB. Zero selects a
// computed default.
type ByteSize int64

// sizeUnits is sorted by size.
var sizeUnits = []struct {
	suffix string
	bytes  int64
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}}

// Set implements pflag.Value.
func (b *ByteSize) Set(s string) error {
	n, err := text.Size(s)
	if err != nil {
		return err
	}
	if n == 0 {
		return errors.New("the size must be more than 0; leave it out for the default")
	}
	*b = ByteSize(n)
	return nil
}

// String implements pflag.Value.
func (b *ByteSize) String() string {
	if *b == 0 {
		return ""
	}
	for _, u := range slices.Backward(sizeUnits) {
		if int64(*b)%u.bytes == 0 {
			return fmt.Sprintf("%d%s", int64(*b)/u.bytes, u.suffix)
		}
	}
	return strconv.FormatInt(int64(*b), 10)
}

// Type implements pflag.Value; it names the value in the help.
func (b *ByteSize) Type() string { return "size" }

// BytesText formats a number of bytes with a binary unit.
func BytesText(n int64) string {
	for _, u := range slices.Backward(sizeUnits) {
		if n >= u.bytes {
			return fmt.Sprintf("%.1f%s", float64(n)/float64(u.bytes), u.suffix)
		}
	}
	return strconv.FormatInt(n, 10) + " bytes"
}
