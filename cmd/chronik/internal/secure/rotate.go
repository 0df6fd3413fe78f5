package secure

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
	"chronik/cmd/chronik/internal/pki"
	"chronik/protocol/text"
)

const rotateHelp = `Replace the cluster CA, the gossip key, the bundle and the first user's password while the
cluster serves. If a node was compromised, remove it first with 'chronik cluster remove'.

The command writes the successor of --bundle and its client files to --dir, prints the
steps, and waits until all nodes have finished. It sends no secret to the nodes: you
deliver the new bundle to each of them. Once all nodes have it, they switch to the new
CA, whether or not this command is still running. Run it again with
the same --dir to continue waiting.

The cluster needs feature level 4. Certificates and keys that a node's flags name are not
replaced, and neither are other users' passwords.

--json prints an object with user, password, bundle, authority, authorities (both CAs),
client and librdkafka (paths of the files), and fingerprint. Progress goes to stderr.`

// rotateFlags are the flags of 'chronik secure rotate'.
type rotateFlags struct {
	cli.AdminFlags
	Bundle, Dir, bootstrap string
	noWait                 bool
	timeout                time.Duration
}

// successor is the new bundle of a rotation with the paths of its files.
type successor struct {
	*pki.Generated
	old *pki.Bundle

	Authorities string `json:"authorities"`
	Fingerprint string `json:"fingerprint"`
}

func newSecureRotate() *cobra.Command {
	var f rotateFlags
	cmd := &cobra.Command{
		Use: "rotate", Short: "Replace the CA, keys and admin password of a running cluster",
		Long: rotateHelp,
		Example: `  chronik secure rotate --bundle chronik-secure/cluster.bundle --dir chronik-secure-2 --admin host1
  chronik secure rotate --bundle chronik-data/secure/cluster.bundle --dir chronik-secure-2 --no-wait`,
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.Add(cmd, "print the new files as one JSON object")
	flags := cmd.Flags()
	flags.StringVar(&f.Bundle, "bundle", "", "`file` with the cluster's current bundle")
	flags.StringVar(&f.Dir, "dir", "", "new `directory` for the successor bundle and its client files")
	flags.StringVarP(&f.bootstrap, "bootstrap", "b", "", "addresses for the new client files, HOST[:PORT],... (default: those of the client file beside --bundle)")
	flags.BoolVar(&f.noWait, "no-wait", false, "write the files and print the steps without contacting the cluster")
	flags.DurationVar(&f.timeout, "timeout", 30*time.Minute, "how long to wait for the nodes")
	return cmd
}

func (f *rotateFlags) run(cmd *cobra.Command) error {
	switch {
	case f.Bundle == "" || f.Dir == "":
		return cli.Usagef("--bundle and --dir are required: the current bundle, and a new directory for its successor")
	case f.timeout <= 0:
		return cli.Usagef("--timeout %v is not positive", f.timeout)
	}
	next, err := f.prepare()
	if err != nil {
		return err
	}
	if f.JSON {
		err = cli.PrintJSON(cmd.OutOrStdout(), next)
	} else {
		next.printSteps(cmd.OutOrStdout())
	}
	if err != nil || f.noWait {
		return err
	}
	if err := f.await(cmd.Context(), next, cmd.ErrOrStderr()); err != nil {
		return err
	}
	if !f.JSON {
		text.Fprintf(cmd.OutOrStdout(), "rotation complete: all nodes reject the old bundle; finish with steps 3 and 4\n")
	}
	return nil
}

// prepare generates the successor, or finds the one of an earlier run. It does not need the
// cluster, whose admin password an intruder may have changed.
func (f *rotateFlags) prepare() (*successor, error) {
	old, err := pki.Read(f.Bundle)
	if err != nil {
		return nil, fmt.Errorf("--bundle: %w", err)
	}
	files, err := pki.FilesIn(f.Dir, old.Admin())
	if err != nil {
		return nil, err
	}
	s := &successor{Generated: files, old: old, Authorities: filepath.Join(filepath.Dir(files.Bundle), "ca-both.pem")}
	s.Secrets, err = pki.Read(s.Bundle)
	switch {
	case errors.Is(err, os.ErrNotExist):
		err = f.generate(s)
	case err == nil:
		err = f.resume(s)
	}
	if err != nil {
		return nil, err
	}
	s.Fingerprint = s.Secrets.Fingerprint()
	return s, nil
}

// oldClientFile returns the path of the first user's file beside the old bundle.
func (f *rotateFlags) oldClientFile(s *successor) string {
	return filepath.Join(filepath.Dir(f.Bundle), filepath.Base(s.Client))
}

func (f *rotateFlags) generate(s *successor) error {
	known, _ := access.ReadFile(f.oldClientFile(s)) // the bundle may have been copied without it
	brokers, err := cli.Addresses(cmp.Or(f.bootstrap, known["bootstrap.servers"], cli.DefaultBootstrap), cli.DefaultPort)
	if err != nil {
		return cli.Usagef("--bootstrap: %w", err)
	}
	s.Password = rand.Text()
	if s.Secrets, err = s.old.Successor(s.Password); err != nil {
		return err
	}
	if err := s.WriteClientFiles(pki.Endpoint{Brokers: cli.Joined(brokers)}); err != nil {
		return err
	}
	if err := pki.Write(s.Authorities, slices.Concat(s.old.Authority(), s.Secrets.Authority())); err != nil {
		return err
	}
	return s.Secrets.Write(s.Bundle) // last: it marks the directory as complete
}

func (f *rotateFlags) resume(s *successor) error {
	if !s.Secrets.Succeeds(s.old) {
		// A node's own bundle has become the successor when that node has finished.
		both, _ := os.ReadFile(s.Authorities) // without it this is not a rotation's directory
		if s.Secrets.Fingerprint() != s.old.Fingerprint() || len(both) == 0 || f.sameDir() {
			return fmt.Errorf("%s has a bundle that is not the successor of %s: choose a new --dir", f.Dir, f.Bundle)
		}
	}
	settings, err := access.ReadFile(s.Client)
	if err != nil {
		return fmt.Errorf("read the new password: %w", err)
	}
	s.Password = settings[access.Password]
	return nil
}

// sameDir reports whether --bundle is the bundle in --dir.
func (f *rotateFlags) sameDir() bool {
	given, err := os.Stat(f.Bundle)
	inDir, dirErr := os.Stat(pki.PathsIn(f.Dir).Bundle)
	return err == nil && dirErr == nil && os.SameFile(given, inDir)
}

func (s *successor) printSteps(out io.Writer) {
	text.Fprintf(out, `new bundle %s

1. Make every client trust both CAs, before step 2:
     %s
2. Copy the new bundle to every node as DATA-DIR/secure/next.bundle, or restart the node with
   --secure-bundle naming a copy. When the last node has it, the CA and the password change.
     %s
3. When the rotation is complete, change the clients of user %s to the new password:
     %s
     %s
4. Make every client trust only the new CA:
     %s

Other users and ACLs stay: after a compromise, review them before step 2 and again after step 3.
`, s.Fingerprint, s.Authorities, s.Bundle, s.User, s.Client, s.Librdkafka, s.Authority)
}
