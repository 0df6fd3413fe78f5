package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/secure"
	"chronik/protocol/text"
	"chronik/wal/vfs"
)

// firstAdmin is the usual name of a locked cluster's first user.
const firstAdmin = "admin"

func newSecure() *cobra.Command {
	cmd := &cobra.Command{
		Use: "secure", Short: "Lock a cluster", GroupID: groupNode,
		Example: `  chronik start --secure
  chronik secure init --bootstrap host1,host2,host3
  chronik secure invite`,
		Args: noSubcommand, RunE: needSubcommand,
	}
	cmd.AddCommand(newSecureInit(), newSecureInvite())
	return cmd
}

func newSecureInit() *cobra.Command {
	var dir, bootstrap, admin string
	var asJSON bool
	cmd := &cobra.Command{
		Use: "init", Short: "Make what all nodes of a locked cluster have in common",
		Long: `Make a bundle for all nodes of a locked cluster: an authority that vouches for their
certificates, keys, and the first user. Each founder needs it for its first start; nodes
that come later may be invited instead. Whoever has it can be a node: keep it as you keep
passwords.

The directory then also has files with which the first user connects, one for chronik
and Java's clients and one for those that build on librdkafka.

--json prints an object with user, password, bundle, authority, client and librdkafka
(paths of the files).`,
		Example: `  chronik secure init --bootstrap host1,host2,host3
  chronik start --secure-bundle chronik-secure/cluster.bundle --expect 3 --join host1:9193
  chronik topic list --command-config chronik-secure/admin.properties`,
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !plainName.MatchString(admin) {
				return usagef("--admin %q: a name of letters, digits, '.', '_' and '-' is needed", admin)
			}
			brokers, err := addresses(bootstrap, defaultPort)
			if err != nil {
				return usagef("--bootstrap: %w", err)
			}
			if _, err := os.Stat(secure.PathsIn(dir).Bundle); err == nil {
				return fmt.Errorf("%s has a bundle already: nodes that use it would not know those with a new one", dir)
			}
			made, err := foundCluster(dir, admin, joined(brokers))
			if err != nil {
				return err
			}
			if err := made.bundle.SetHosts(hostsIn(brokers)); err != nil {
				return usagef("--bootstrap: %w", err)
			}
			raw, err := made.bundle.Encode()
			if err == nil {
				err = secure.Write(made.Bundle, raw)
			}
			if err != nil {
				return err
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), made)
			}
			text.Fprintf(cmd.OutOrStdout(), `user      %s
password  %s
          both are also in the files below, and nowhere else

nodes     chronik start --secure-bundle %s
chronik   chronik topic list --command-config %s
Java      the same file
others    %s, for librdkafka
`, made.User, made.Password, made.Bundle, made.Client, made.Librdkafka)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&dir, "dir", "chronik-secure", "`directory` for the files")
	f.StringVarP(&bootstrap, "bootstrap", "b", defaultBootstrap, "addresses that clients connect to, HOST[:PORT],...; every node's certificate includes these hosts")
	f.StringVar(&admin, "admin", firstAdmin, "`name` of the first user")
	f.BoolVar(&asJSON, "json", false, "print one JSON object")
	return cmd
}

// hostsIn returns the hosts of addresses of the form host:port.
func hostsIn(addrs []string) (hosts []string) {
	for _, addr := range addrs {
		if host, _, err := net.SplitHostPort(addr); err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

var plainName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,100}$`)

// founded is what a new locked cluster begins with.
type founded struct {
	bundle *secure.Bundle

	User       string `json:"user"`
	Password   string `json:"password"`
	Bundle     string `json:"bundle"`
	Authority  string `json:"authority"`
	Client     string `json:"client"`
	Librdkafka string `json:"librdkafka"`
}

// foundCluster makes a bundle, which is not written yet, and the files of its first user.
func foundCluster(dir, admin, brokers string) (*founded, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	f := &founded{User: admin, Password: rand.Text(), Bundle: secure.PathsIn(dir).Bundle, Authority: secure.PathsIn(dir).Authority}
	f.Client, f.Librdkafka = filepath.Join(dir, admin+".properties"), filepath.Join(dir, admin+".librdkafka.properties")
	if f.bundle, err = secure.New(admin, f.Password); err != nil {
		return nil, err
	}
	if err := vfs.MkdirAllDurable(vfs.OS(), dir); err != nil {
		return nil, err
	}
	return f, errors.Join(
		secure.Write(f.Authority, f.bundle.Authority()),
		secure.Write(f.Client, f.bundle.ClientFile(brokers, f.Password)),
		secure.Write(f.Librdkafka, f.bundle.LibrdkafkaFile(brokers, f.Password, f.Authority)),
	)
}
