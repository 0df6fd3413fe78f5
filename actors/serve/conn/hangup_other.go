//go:build unix && !linux

package conn

import "golang.org/x/sys/unix"

// pollHangUp reports whether the peer has closed its side of a socket. It returns false while there
// is unread data.
func pollHangUp(fd uintptr) bool {
	n, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
	return err == nil && n == 0 || err == unix.ECONNRESET //nolint:errorlint // an errno
}
