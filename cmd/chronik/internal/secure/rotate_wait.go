package secure

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"chronik/actors/peers/rotation"
	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/adminapi"
	"chronik/protocol/text"
)

// rotatePollInterval is the time between two requests for the progress of a rotation.
const rotatePollInterval = time.Second

// await polls the admin API until all nodes have the successor as their bundle.
func (f *rotateFlags) await(ctx context.Context, s *successor, progress io.Writer) error {
	addrs, err := f.Addresses()
	if err != nil {
		return err
	}
	clients, err := f.clients(s)
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	waiting, confirming := "the first response of "+strings.Join(addrs, ", "), false
	for {
		status, err := f.status(ctx, addrs, clients)
		var now string
		if err != nil {
			now = "the admin API: " + cli.ErrorLine(err)
		} else {
			now = waitsFor(status, s.Fingerprint)
		}
		switch {
		case now == "" && confirming:
			printNotRotated(progress, status)
			return nil
		case now == "": // confirm completion over a connection that trusts only the new CA
			clients, confirming = clients[1:], true
			continue
		case now != waiting && ctx.Err() == nil:
			waiting = now
			text.Fprintf(progress, "waiting for %s\n", waiting)
		}
		select {
		case <-time.After(rotatePollInterval):
		case <-ctx.Done():
			return fmt.Errorf("the rotation is not complete: waiting for %s. The nodes continue on their own; run the same command to wait again", waiting)
		}
	}
}

// clients returns the ways to reach the admin API in the course of a rotation. Only the first one
// trusts the old CA, and it never sends the new password.
func (f *rotateFlags) clients(s *successor) ([]*access.Client, error) {
	if !f.Access.Given() && os.Getenv(cli.EnvPrefix+"COMMAND_CONFIG")+os.Getenv(cli.EnvPrefix+"PROFILE") == "" {
		f.Access.Config = s.Client
		if _, err := os.Stat(f.oldClientFile(s)); err == nil {
			f.Access.Config = f.oldClientFile(s)
		}
	}
	given, err := f.Access.Read()
	if err != nil {
		return nil, err
	}
	old, err := s.oldCA()
	if err != nil {
		return nil, err
	}
	renewed := maps.Clone(given)
	renewed[access.User], renewed[access.Password] = s.User, s.Password
	var first *x509.Certificate
	if given[access.Password] == s.Password {
		first = old
	}
	var clients []*access.Client
	for _, way := range []struct {
		settings access.Settings
		drop     *x509.Certificate
	}{{given, first}, {renewed, old}, {given, old}} {
		c, err := way.settings.ClientTrusting(s.Secrets.CA(), way.drop)
		if err != nil {
			return nil, err
		}
		clients = append(clients, c)
	}
	return clients, nil
}

// oldCA returns the CA that the successor replaces. If --bundle is that of a node that has
// finished, only the file with both CAs still has it.
func (s *successor) oldCA() (*x509.Certificate, error) {
	if s.Secrets.Succeeds(s.old) {
		return s.old.CA(), nil
	}
	raw, err := os.ReadFile(s.Authorities)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(raw)
	if block == nil {
		return nil, fmt.Errorf("%s has no certificate: give the old bundle as --bundle", s.Authorities)
	}
	return x509.ParseCertificate(block.Bytes)
}

// status returns the first response that any client gets from any address, or the first error.
func (f *rotateFlags) status(ctx context.Context, addrs []string, clients []*access.Client) (*adminapi.Rotation, error) {
	var first error
	for _, addr := range addrs {
		for _, c := range clients {
			one := f.AdminFlags
			one.Addr, one.Access.Made = addr, c
			var status adminapi.Rotation
			err := one.Get(ctx, "/api/v1/rotation", &status)
			if err == nil {
				return &status, nil
			}
			first = cmp.Or(first, err)
		}
	}
	return nil, first
}

// waitsFor describes the nodes that hold up the rotation to a bundle: those with a problem, and
// those in the earliest phase. It is empty when all nodes have finished.
func waitsFor(status *adminapi.Rotation, bundle string) string {
	if len(status.Nodes) == 0 {
		return "the cluster's list of nodes"
	}
	phases := []string{rotation.TrustBoth.String(), rotation.UseNew.String(), rotation.DropOld.String()}
	rank := func(n adminapi.RotationNode) int {
		switch bundle {
		case n.Bundle:
			return len(phases)
		case n.Next:
			return slices.Index(phases, n.Phase)
		}
		return -1
	}
	earliest := rank(slices.MinFunc(status.Nodes, func(a, b adminapi.RotationNode) int { return rank(a) - rank(b) }))
	var lines []string
	for _, n := range status.Nodes {
		if n.Bundle == bundle || rank(n) > earliest && n.Problem == "" {
			continue
		}
		state := "is in phase " + n.Phase
		switch {
		case n.Phase == adminapi.PhaseUnknown:
			state = "does not respond (start it, or remove it with 'chronik cluster remove')"
		case n.Next != bundle:
			state = "does not have the new bundle"
		}
		if n.Problem != "" {
			state += ": " + n.Problem
		}
		lines = append(lines, fmt.Sprintf("node %d (%s), which %s", n.ID, n.Label, state))
	}
	return strings.Join(lines, "; ")
}

func printNotRotated(out io.Writer, status *adminapi.Rotation) {
	if !status.FirstUser {
		text.Fprintf(out, "no password was changed, because the cluster had users before it got a bundle: skip step 3, and use 'chronik user passwd'\n")
	}
	for _, n := range status.Nodes {
		if len(n.NotRotated) > 0 {
			text.Fprintf(out, "node %d (%s) uses your own files for %s: they were not rotated; replace them if they are compromised\n",
				n.ID, n.Label, strings.Join(n.NotRotated, ", "))
		}
	}
}
