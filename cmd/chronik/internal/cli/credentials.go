package cli

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/access"
	"chronik/protocol/text"
)

// AccessFlags say how a command reaches a cluster that asks who it is. The settings come
// from a file, and the flags go before it.
type AccessFlags struct {
	Config, profile                   string
	TLS                               bool
	CA, Cert, key                     string
	user, passwordFile, saslMechanism string
	tokenFile                         string

	settings access.Settings // once they are read
	Made     *access.Client
}

func (f *AccessFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&f.Config, "command-config", "", "properties `file` of a Kafka client with the settings of the connection (or CHRONIK_COMMAND_CONFIG)")
	fl.StringVar(&f.profile, "profile", "", "`name` of such a file NAME.properties in ~/.config/chronik (or CHRONIK_PROFILE)")
	fl.BoolVar(&f.TLS, "tls", false, "encrypt the connection")
	fl.StringVar(&f.CA, "tls-ca", "", "`file` with the authority that vouches for the brokers (default: those that the system trusts)")
	fl.StringVar(&f.Cert, "tls-cert", "", "PEM `file` with the client's own certificate")
	fl.StringVar(&f.key, "tls-key", "", "PEM `file` with its key (default: in --tls-cert)")
	fl.StringVar(&f.user, "sasl-user", "", "`name` of the user to log in as")
	fl.StringVar(&f.passwordFile, "sasl-password-file", "", "`file` with the user's password (or CHRONIK_SASL_PASSWORD; default: the terminal asks)")
	fl.StringVar(&f.saslMechanism, "sasl-mechanism", "", access.DefaultMechanism+", SCRAM-SHA-256, PLAIN or OAUTHBEARER (default "+access.DefaultMechanism+")")
	fl.StringVar(&f.tokenFile, "oauth-token-file", "", "`file` with an OAuth access token, reread for each authentication (or CHRONIK_OAUTH_TOKEN_FILE, or the token in CHRONIK_OAUTH_TOKEN)")
}

// Given tells if the command line has one of these flags.
func (f *AccessFlags) Given() bool {
	return f.TLS || f.Config+f.profile+f.CA+f.Cert+f.key+f.user+f.passwordFile+f.saslMechanism+f.tokenFile != ""
}

// Client returns what makes the command's connections.
func (f *AccessFlags) Client() (*access.Client, error) {
	if f.Made != nil {
		return f.Made, nil
	}
	var err error
	if f.settings, err = f.Read(); err != nil {
		return nil, &UsageError{Err: err}
	}
	if f.Made, err = f.settings.Client(); err != nil {
		return nil, &UsageError{Err: err}
	}
	return f.Made, nil
}

// refusal returns why a broker may not have wanted the connection, empty if it can only be
// out of reach.
func (f *AccessFlags) refusal(err error) string {
	var (
		authority x509.UnknownAuthorityError
		name      x509.HostnameError
		alert     *net.OpError
		noToken   *access.TokenError
		hungUp    *kgo.ErrFirstReadEOF
		c         = f.Made
	)
	switch {
	case c == nil:
	case errors.As(err, &noToken):
		return noToken.Error()
	case c.UsesToken() && errors.Is(err, kerr.SaslAuthenticationFailed):
		return "it rejected the token; check the token's expiry, issuer and audience, or see the broker's log for the reason"
	case c.UsesToken() && errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "it does not accept tokens; start it with --oauth-jwks, or authenticate with --sasl-user"
	case errors.As(err, &authority):
		return "nobody whom this machine trusts vouches for its certificate; name who does with --tls-ca"
	case errors.As(err, &name):
		return "its certificate is for other names: " + name.Error()
	case errors.As(err, &alert) && alert.Op == "remote error": // a TLS alert, whose type has no name
		return "it does not accept the client's certificate, see --tls-cert: " + alert.Err.Error()
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return "user or password is wrong, or the user has no password for this --sasl-mechanism"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "it does not know this --sasl-mechanism"
	case c.Encrypts() && (errors.As(err, &hungUp) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.ECONNRESET) || errors.As(err, new(tls.RecordHeaderError))):
		return "it does not answer in an encrypted connection; does it without --tls?"
	case c.UsesToken() && errors.Is(err, io.EOF):
		return "it closed the connection during authentication; it may require --tls, or be unable to load the token issuer's keys"
	case c.LogsIn() && errors.Is(err, io.EOF):
		return "it hung up while the client logged in; are the user, the password and --sasl-mechanism right, and does it want --tls?"
	case errors.As(err, &hungUp):
		return "it hung up at once; does it want an encrypted connection, see --tls, or a login, see --sasl-user?"
	}
	return ""
}

// Read returns the settings of all sources.
func (f *AccessFlags) Read() (access.Settings, error) {
	s, err := f.readFile()
	if err != nil {
		return nil, err
	}
	if f.user != "" && f.user != s[access.User] {
		delete(s, access.Password) // somebody else's
	}
	for key, value := range map[string]string{
		access.TrustFile: f.CA, access.CertFile: f.Cert, access.KeyFile: f.key, access.User: f.user, access.Mechanism: f.saslMechanism,
	} {
		if value != "" {
			s[key] = value
		}
	}
	if err := f.token(s); err != nil {
		return nil, err
	}
	if err := s.Demand(f.TLS || f.CA+f.Cert+f.key != "", f.user+f.saslMechanism+f.passwordFile != ""); err != nil {
		return nil, err
	}
	return s, f.password(s)
}

// token selects a token as the credentials. The flag replaces those of a properties file. The
// environment applies only if there are no others, so that it never changes a command's principal.
func (f *AccessFlags) token(s access.Settings) error {
	file, token := os.Getenv(EnvPrefix+"OAUTH_TOKEN_FILE"), os.Getenv(EnvPrefix+"OAUTH_TOKEN")
	switch {
	case f.tokenFile != "" && (f.user+f.passwordFile != "" || f.saslMechanism != "" && !s.WantsToken()):
		return errors.New("--oauth-token-file cannot be combined with --sasl-user, --sasl-password-file or another --sasl-mechanism")
	case f.tokenFile != "":
		return s.UseToken(f.tokenFile, "")
	case file+token != "" && s.AcceptsToken():
		return s.UseToken(file, token)
	}
	return nil
}

// readFile reads the file that a flag or a variable names.
func (f *AccessFlags) readFile() (access.Settings, error) {
	config, profile := f.Config, f.profile
	switch {
	case config != "" && profile != "":
		return nil, errors.New("only one of --command-config and --profile can be given")
	case config+profile == "":
		config, profile = os.Getenv(EnvPrefix+"COMMAND_CONFIG"), os.Getenv(EnvPrefix+"PROFILE")
	}
	if config != "" {
		return access.ReadFile(config)
	}
	if profile == "" {
		return access.Settings{}, nil
	}
	path, err := access.ProfilePath(profile)
	if err != nil {
		return nil, err
	}
	s, err := access.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		if near := text.Nearest(profile, access.Profiles()); near != "" {
			return nil, fmt.Errorf("there is no profile %q, did you mean %q?", profile, near)
		}
		return nil, fmt.Errorf("there is no profile %q: its file would be %s", profile, path)
	}
	return s, err
}

// password adds the user's, if the settings lack it or the command line knows better.
func (f *AccessFlags) password(s access.Settings) error {
	if f.passwordFile != "" {
		password, err := ReadSecret(f.passwordFile, nil)
		s[access.Password] = password
		return err
	}
	if variable := os.Getenv(EnvPrefix + "SASL_PASSWORD"); variable != "" && s[access.User] != "" {
		s[access.Password] = variable
	}
	if !s.WantsPassword() {
		return nil
	}
	password, err := AskSecret("Password of " + s[access.User])
	if err != nil {
		return fmt.Errorf("no password for user %s: %w; give it in --sasl-password-file or CHRONIK_SASL_PASSWORD", s[access.User], err)
	}
	s[access.Password] = password
	return nil
}
