package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/access"
)

// ConnectionGroup is the title of the flags that select a cluster and authenticate to it.
const ConnectionGroup = "Connection"

// AccessFlags are the TLS and SASL settings of a command. Flags override the settings file.
type AccessFlags struct {
	Config, profile                   string
	TLS                               bool
	CA, Cert, key                     string
	user, passwordFile, saslMechanism string
	tokenFile                         string

	Made *access.Client // cached by Client

	cmd     *cobra.Command // receives the file's other keys; may be nil
	api     api
	address *string // the value of --bootstrap or --admin
	target  *target // cached by resolve, because a file may be a pipe
	chosen  string  // Config when target was resolved
}

// add defines the flags, and groups them in help with the caller's address flags.
func (f *AccessFlags) add(cmd *cobra.Command, addressFlags ...string) {
	f.cmd = cmd
	fl := pflag.NewFlagSet("", pflag.ContinueOnError)
	fl.StringVar(&f.Config, "command-config", "", "Kafka client properties `file` with addresses and credentials (or CHRONIK_COMMAND_CONFIG)")
	fl.StringVar(&f.profile, "profile", "", "`name` of the profile with addresses and credentials; see 'chronik profile' (or CHRONIK_PROFILE)")
	fl.BoolVar(&f.TLS, "tls", false, "connect with TLS")
	fl.StringVar(&f.CA, "tls-ca", "", "`file` with the CA of the cluster's certificates (default: the system's CAs)")
	fl.StringVar(&f.Cert, "tls-cert", "", "PEM `file` with the client certificate")
	fl.StringVar(&f.key, "tls-key", "", "PEM `file` with the client certificate's key (default: the --tls-cert file)")
	fl.StringVar(&f.user, "sasl-user", "", "`name` of the SASL user")
	fl.StringVar(&f.passwordFile, "sasl-password-file", "", "`file` with the SASL password (or the password in CHRONIK_SASL_PASSWORD; default: prompt)")
	fl.StringVar(&f.saslMechanism, "sasl-mechanism", "", "SASL `mechanism`: SCRAM-SHA-512, SCRAM-SHA-256, PLAIN or OAUTHBEARER (default "+access.DefaultMechanism+")")
	fl.StringVar(&f.tokenFile, "oauth-token-file", "", "`file` with an OAuth access token, reread for each authentication (or CHRONIK_OAUTH_TOKEN_FILE, or the token in CHRONIK_OAUTH_TOKEN)")
	fl.VisitAll(func(flag *pflag.Flag) {
		cmd.Flags().AddFlag(flag)
		addressFlags = append(addressFlags, flag.Name)
	})
	FlagGroup(cmd.Flags(), ConnectionGroup, addressFlags...)
}

// resolve returns the command's target, given the API that it uses and its address flag.
func (f *AccessFlags) resolve(a api, address string) (*target, error) {
	if f.target != nil && f.chosen == f.Config {
		return f.target, nil
	}
	file, err := readSettingsFile(f.Config, f.profile, address+a.fromEnvironment() != "")
	if err != nil {
		return nil, &UsageError{Err: err}
	}
	t, err := chooseTarget(a, address, file)
	if err == nil && f.cmd != nil {
		err = applyOtherKeys(f.cmd, &t.file)
	}
	if err != nil {
		return nil, &UsageError{Err: err}
	}
	f.target, f.chosen = &t, f.Config
	return f.target, nil
}

// source returns where the command's addresses come from, for a message.
func (f *AccessFlags) source(a api) string {
	if f.target == nil {
		return a.flag
	}
	return f.target.source
}

// Given reports whether any of these flags is set.
func (f *AccessFlags) Given() bool {
	return f.TLS || f.Config+f.profile+f.CA+f.Cert+f.key+f.user+f.passwordFile+f.saslMechanism+f.tokenFile != ""
}

// Client returns the client for these settings. It may prompt for a password.
func (f *AccessFlags) Client() (*access.Client, error) {
	if f.Made != nil {
		return f.Made, nil
	}
	settings, err := f.Read()
	if err != nil {
		return nil, &UsageError{Err: err}
	}
	if f.Made, err = settings.Client(); err != nil {
		return nil, &UsageError{Err: err}
	}
	return f.Made, nil
}

// refusal explains a TLS or SASL failure. It returns "" for other errors.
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
		return "its certificate is signed by an unknown CA; give the CA with --tls-ca"
	case errors.As(err, &name):
		return "its certificate is for other host names: " + name.Error()
	case errors.As(err, &alert) && alert.Op == "remote error": // a TLS alert, whose type has no name
		return "it rejected the client certificate (see --tls-cert): " + alert.Err.Error()
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return "user or password is wrong, or the user has no password for this --sasl-mechanism"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "it does not support this --sasl-mechanism"
	case c.Encrypts() && (errors.As(err, &hungUp) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.ECONNRESET) || errors.As(err, new(tls.RecordHeaderError))):
		return "the TLS handshake failed; if the port is plaintext, connect without --tls"
	case c.UsesToken() && errors.Is(err, io.EOF):
		return "it closed the connection during authentication; it may require --tls, or be unable to load the token issuer's keys"
	case c.LogsIn() && errors.Is(err, io.EOF):
		return "it closed the connection during authentication; check the user, password and --sasl-mechanism, and whether it requires --tls"
	case errors.As(err, &hungUp):
		return "it closed the connection immediately; it may require TLS (see --tls) or authentication (see --sasl-user)"
	}
	return ""
}

// Read merges the settings file, the environment and the flags.
func (f *AccessFlags) Read() (access.Settings, error) {
	var address string
	if f.address != nil {
		address = *f.address
	}
	t, err := f.resolve(cmp.Or(f.api, kafkaAPI), address)
	if err != nil {
		return nil, err
	}
	s := access.Settings{}
	maps.Copy(s, t.file.Settings)
	if err := s.RequirePrefixes(t.addresses); err != nil {
		return nil, err
	}
	if f.user != "" && f.user != s[access.User] {
		delete(s, access.Password) // it belongs to the file's user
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
	if err := s.Require(f.TLS || f.CA+f.Cert+f.key != "", f.user+f.saslMechanism+f.passwordFile != ""); err != nil {
		return nil, err
	}
	return s, f.password(s, t.file.origin == onCommandLine && t.file.namesCluster())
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

// password sets the password from the flag, the environment or a prompt. With keep, a password in
// the file takes precedence over the environment, which may be meant for another cluster.
func (f *AccessFlags) password(s access.Settings, keep bool) error {
	if f.passwordFile != "" {
		password, err := ReadSecret(f.passwordFile, nil)
		s[access.Password] = password
		return err
	}
	if variable := os.Getenv(EnvPrefix + "SASL_PASSWORD"); variable != "" && s[access.User] != "" && (!keep || s[access.Password] == "") {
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
