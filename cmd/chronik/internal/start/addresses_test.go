package start

import (
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"chronik/actors/broker"
	"chronik/cmd/chronik/internal/cli"
)

// The service is restarted after exit code 1, but not after 2.
func TestLateAddressIsNotAUsageError(t *testing.T) {
	t.Parallel()
	for cause, code := range map[error]int{
		os.NewSyscallError("bind", syscall.EADDRNOTAVAIL): cli.ExitFailure,
		&net.DNSError{Name: "host1", IsNotFound: true}:    cli.ExitFailure,
		&net.DNSError{Name: "host1", IsTemporary: true}:   cli.ExitFailure,
		&net.DNSError{Name: "tcp/x", IsNotFound: true}:    cli.ExitUsage,
		os.NewSyscallError("bind", syscall.EACCES):        cli.ExitUsage,
	} {
		err := explainResources(&broker.PortError{Setting: "kafka-addr", Addr: "host1:9092", Err: &net.OpError{Op: "listen", Err: cause}})
		require.Equal(t, code, cli.ExitCode(err), err)
		require.ErrorContains(t, err, "--kafka-addr host1:9092")
	}
}

// Without GOTRACEBACK=crash, Go exits with 2 after a panic, and the service would stay down.
func TestServiceRestartsAfterACrash(t *testing.T) {
	t.Parallel()
	unit, err := os.ReadFile("../../packaging/linux/chronik.service")
	require.NoError(t, err)
	require.Subset(t, strings.Split(string(unit), "\n"),
		[]string{"Restart=on-failure", "RestartPreventExitStatus=2 74", "Environment=GOTRACEBACK=crash", "StartLimitIntervalSec=0"})
}

func TestInvalidIdentitySettingsAreUsageErrors(t *testing.T) {
	t.Parallel()
	const two = "--listeners=A://127.0.0.1:1,B://127.0.0.1:2 --advertised-listeners="
	for args, want := range map[string]string{
		two + "B://0.0.0.0:2":               "wildcard",
		two + "B://[::]:2":                  "wildcard",
		two + "B://[::ffff:0.0.0.0]:2":      "wildcard",
		two + "A://0:1":                     "wildcard",
		"--advertise-kafka-addr=0.0.0.0:1":  "wildcard",
		"--advertise-raft-addr=[::]:1":      "wildcard",
		"--advertise-gossip-addr=0.0.0.0":   "wildcard",
		"--advertise-gossip-addr=0.0.0.0:1": "wildcard",
		"--cluster-name=a/b":                "cluster-name",
	} {
		s, _, err := loaded(t, strings.Fields(args), nil, "")
		require.NoError(t, err, args)
		_, err = s.brokerConfig(io.Discard)
		require.ErrorContains(t, err, want, args)
		require.Equal(t, cli.ExitUsage, cli.ExitCode(err), args)
	}
}
