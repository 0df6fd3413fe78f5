package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"chronik/protocol/text"
)

// secretFileMax is the size limit of a file with a secret.
const secretFileMax = 64 << 10

// ReadSecret returns the only line of a file, unchanged. The path - means in, unless that is nil.
func ReadSecret(path string, in io.Reader) (string, error) {
	if path != "-" || in == nil {
		file, err := os.Open(path)
		if err != nil {
			return "", err
		}
		defer file.Close()
		in = file
	}
	raw, err := io.ReadAll(io.LimitReader(in, secretFileMax+1))
	if err != nil {
		return "", err
	}
	if len(raw) > secretFileMax {
		return "", fmt.Errorf("%s is larger than %d KiB; it must have a password in its only line", path, secretFileMax>>10)
	}
	if raw, err = text.DecodeVerbatim(raw); err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	secret, rest, _ := strings.Cut(string(raw), "\n")
	if secret == "" || strings.TrimSpace(rest) != "" {
		return "", fmt.Errorf("%s must have a password in its only line", path)
	}
	return secret, nil
}

// AskSecret prompts on the terminal without echo, even if stdin and stdout are redirected.
func AskSecret(question string) (string, error) {
	tty, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return "", errors.New("there is no terminal to ask for it")
	}
	defer tty.Close()
	text.Fprintf(tty, "%s: ", question)
	secret, err := term.ReadPassword(int(tty.Fd()))
	fmt.Fprintln(tty)
	if err == nil && len(secret) == 0 {
		err = errors.New("it is empty")
	}
	return string(secret), err
}
