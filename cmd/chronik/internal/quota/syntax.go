package quota

import (
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"chronik/cluster/quota"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

// flags are the client flags and those that name an entity.
type flags struct {
	cli.ClientFlags
	names    [quota.NumTypes]string
	defaults [quota.NumTypes]bool
}

func (f *flags) add(cmd *cobra.Command, jsonUsage string, withDefaults bool) {
	f.Add(cmd, jsonUsage)
	nouns := [quota.NumTypes]string{"user", "client id", "IP address"}
	for t := range quota.NumTypes {
		cmd.Flags().StringVar(&f.names[t], t.String(), "", "select this "+nouns[t])
		if withDefaults {
			cmd.Flags().BoolVar(&f.defaults[t], "default-"+t.String(), false, "select the default for every "+nouns[t])
		}
	}
}

// parts returns what the flags name.
func (f *flags) parts(cmd *cobra.Command) (e quota.Entity, err error) {
	f.names[quota.User] = strings.TrimPrefix(f.names[quota.User], "User:") // as in ACLs
	for t := range quota.NumTypes {
		switch named := cmd.Flags().Changed(t.String()); {
		case named && f.defaults[t]:
			return e, cli.Usagef("give either --%s or --default-%s", t.String(), t.String())
		case named && f.names[t] == "":
			return e, cli.Usagef("--%s is empty", t.String())
		case named:
			err = e.Add(t.String(), &f.names[t])
		case f.defaults[t]:
			err = e.Add(t.String(), nil)
		}
	}
	if address := (quota.Entity{quota.IP: e[quota.IP]}); err == nil && e[quota.IP].Kind == quota.Named {
		err = address.Check()
	}
	return e, usage(err)
}

// entity returns the entity that the flags name.
func (f *flags) entity(cmd *cobra.Command) (quota.Entity, error) {
	e, err := f.parts(cmd)
	switch {
	case err != nil:
		return e, err
	case e == quota.Entity{}:
		return e, cli.Usagef("name an entity with --user, --client-id or --ip, or with --default-user, --default-client-id or --default-ip")
	}
	return e, usage(e.Check())
}

func usage(err error) error {
	if err != nil {
		return cli.Usagef("%v", err)
	}
	return nil
}

func parseKey(name string) (quota.Key, error) {
	k, err := quota.ParseKey(strings.ReplaceAll(name, "-", "_"))
	return k, usage(err)
}

func isBytes(k quota.Key) bool { return k == quota.ProducerByteRate || k == quota.ConsumerByteRate }

// parseLimits parses arguments of the form QUOTA=VALUE.
func parseLimits(e quota.Entity, args []string) (limits quota.Limits, err error) {
	for _, arg := range args {
		name, value, ok := strings.Cut(arg, "=")
		if !ok {
			return limits, cli.Usagef("%q is not QUOTA=VALUE", arg)
		}
		k, err := parseKey(name)
		if err != nil {
			return limits, err
		}
		if limits[k] != 0 {
			return limits, cli.Usagef("%s is given twice", name)
		}
		if limits[k], err = parseValue(k, strings.TrimSuffix(value, "/s")); err != nil {
			return limits, err
		}
		if err := k.Check(e, limits[k]); err != nil {
			return limits, usage(err)
		}
	}
	return limits, nil
}

func parseValue(k quota.Key, s string) (float64, error) {
	if isBytes(k) {
		n, err := text.Size(s)
		if err != nil {
			return 0, cli.Usagef("%s: %v", k.String(), err)
		}
		return float64(n), nil
	}
	v, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return 0, cli.Usagef("%s: %q is not a number", k.String(), s)
	}
	return v, nil
}

// valueText formats a value exactly, as set accepts it.
func valueText(k quota.Key, v float64) string {
	if isBytes(k) && v < 1<<62 {
		return new(cli.ByteSize(v)).String()
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}
