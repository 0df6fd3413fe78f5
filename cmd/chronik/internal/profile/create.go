package profile

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/access"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/text"
)

type createFlags struct {
	bootstrap, admin, from           string
	adminPlaintext, tls, replace     bool
	ca, cert, key                    string
	user, password, mechanism, token string // password and token are paths
}

func newCreate() *cobra.Command {
	var f createFlags
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a profile from flags or from a properties file",
		Long: `Create a profile from flags or from a properties file. The command does not connect to
the cluster and does not select the profile.

Only its owner can read the file. It holds copies of the password and of the client
certificate and key, and the paths of the CA and token files. Without
--sasl-password-file no password is saved: commands prompt for it or read
CHRONIK_SASL_PASSWORD.

Kafka's Java tools accept the file as --command-config; they need a saved password.`,
		Example: `  chronik profile create test --bootstrap kafka1:9092 --admin kafka1:9644
  chronik profile create prod --command-config chronik-secure/admin.properties --admin kafka1
  chronik profile create app --bootstrap kafka1 --tls-ca ca.pem --sasl-user app --sasl-password-file password.txt`,
		Args: cli.OneArg("profile name"),
		RunE: func(cmd *cobra.Command, a []string) error {
			path, err := f.create(a[0])
			if err == nil {
				text.Fprintf(cmd.OutOrStdout(), "created profile %s in %s\n", a[0], path)
			}
			return err
		},
	}
	fl := cmd.Flags()
	fl.StringVarP(&f.bootstrap, "bootstrap", "b", "", "brokers of the cluster, `HOST[:PORT],...`")
	fl.StringVar(&f.admin, "admin", "", "admin API of one node of the cluster, `HOST[:PORT]`")
	fl.BoolVar(&f.adminPlaintext, "admin-plaintext", false, "use plain HTTP for the admin API, credentials included, even if brokers use TLS")
	fl.StringVar(&f.from, "command-config", "", "Kafka client properties `file` to copy into the profile")
	fl.BoolVar(&f.replace, "replace", false, "overwrite an existing profile of this name")
	fl.BoolVar(&f.tls, "tls", false, "connect with TLS")
	fl.StringVar(&f.ca, "tls-ca", "", "PEM `file` with the CA of the cluster's certificates (default: the system's CAs)")
	fl.StringVar(&f.cert, "tls-cert", "", "PEM `file` with the client certificate")
	fl.StringVar(&f.key, "tls-key", "", "PEM `file` with the client certificate's key (default: the --tls-cert file)")
	fl.StringVar(&f.user, "sasl-user", "", "`name` of the SASL user")
	fl.StringVar(&f.password, "sasl-password-file", "", "`file` with the SASL password to save")
	fl.StringVar(&f.mechanism, "sasl-mechanism", "", "SASL `mechanism`: SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN (default "+access.DefaultMechanism+")")
	fl.StringVar(&f.token, "oauth-token-file", "", "`file` with an OAuth access token, reread for each authentication")
	return cmd
}

// create writes the profile and returns its path.
func (f *createFlags) create(name string) (string, error) {
	path, err := access.ProfilePath(name)
	if err != nil {
		return "", &cli.UsageError{Err: err}
	}
	if _, err := os.Lstat(path); err == nil && !f.replace {
		return "", fmt.Errorf("profile %s exists; overwrite it with --replace", name)
	}
	content, err := f.content()
	if err != nil {
		return "", &cli.UsageError{Err: err}
	}
	return path, access.WritePrivate(path, content, func(temp string) error {
		s, err := access.ReadFile(temp)
		if err != nil {
			return err
		}
		if s[access.Bootstrap]+s[access.AdminServers] == "" {
			return cli.Usagef("profile %s needs an address: give --bootstrap, --admin or both", name)
		}
		if s.WantsPassword() {
			s[access.Password] = "prompted for later"
		}
		if _, err := s.Client(); err != nil {
			return &cli.UsageError{Err: err}
		}
		return nil
	})
}

// content returns the profile's file: the copied file, if any, and then the keys that the flags
// set. Of two lines with the same key, the last one counts.
func (f *createFlags) content() ([]byte, error) {
	var content []byte
	s := access.Settings{}
	var err error
	if f.from == "" {
		err = f.credentials(s)
	} else {
		content, err = f.copyFile(s)
	}
	if err == nil {
		err = f.addresses(s)
	}
	for _, key := range slices.Sorted(maps.Keys(s)) {
		content = fmt.Appendf(content, "%s=%s\n", key, escape(s[key]))
	}
	return content, err
}

func (f *createFlags) addresses(s access.Settings) error {
	if f.bootstrap != "" {
		brokers, err := cli.Addresses(access.TrimProtocols(f.bootstrap), cli.DefaultPort)
		if err != nil {
			return fmt.Errorf("--bootstrap: %w", err)
		}
		s[access.Bootstrap] = cli.Joined(brokers)
	}
	if f.admin != "" {
		admin, err := text.Address(f.admin, cli.DefaultAdminPort)
		if err != nil {
			return fmt.Errorf("--admin: %w", err)
		}
		s[access.AdminServers] = admin
	}
	if f.adminPlaintext {
		s[access.AdminPlaintext] = "true"
	}
	return s.RequirePrefixes(f.bootstrap)
}

// copyFile returns the text of --command-config, and adds to s the keys that replace its own.
func (f *createFlags) copyFile(s access.Settings) ([]byte, error) {
	if f.tls || f.ca+f.cert+f.key+f.user+f.password+f.mechanism+f.token != "" {
		return nil, fmt.Errorf("%s supplies the TLS and SASL settings: leave out their flags, or --command-config", f.from)
	}
	raw, err := os.ReadFile(f.from)
	if err != nil {
		return nil, err
	}
	copied, err := access.Parse(f.from, raw)
	if err != nil {
		return nil, err
	}
	s[access.Protocol] = cmp.Or(copied[access.Protocol], "PLAINTEXT")
	for _, key := range access.PathKeys { // a profile is used from any directory
		if path := copied[key]; path != "" && !filepath.IsAbs(path) {
			if s[key], err = filepath.Abs(path); err != nil {
				return nil, err
			}
		}
	}
	raw, err = text.DecodeVerbatim(raw)
	return append(raw, "\n\n# Added by chronik profile create\n"...), err
}

// credentials adds the TLS and SASL flags to s, under the keys of Java clients.
func (f *createFlags) credentials(s access.Settings) error {
	switch {
	case f.token != "" && f.user+f.password+f.mechanism != "":
		return cli.Usagef("--oauth-token-file cannot be combined with --sasl-user, --sasl-password-file or --sasl-mechanism")
	case f.user == "" && f.password+f.mechanism != "":
		return cli.Usagef("--sasl-password-file and --sasl-mechanism need --sasl-user")
	case f.cert == "" && f.key != "":
		return cli.Usagef("--tls-key needs --tls-cert")
	}
	if err := s.Require(f.tls || f.ca+f.cert != "", f.user+f.token != ""); err != nil {
		return err
	}
	if err := f.certificates(s); err != nil {
		return err
	}
	const security = "org.apache.kafka.common.security."
	if f.token != "" {
		path, err := filepath.Abs(f.token)
		s[access.Mechanism] = "OAUTHBEARER"
		s["sasl.oauthbearer.token.endpoint.url"] = (&url.URL{Scheme: "file", Path: filepath.ToSlash(path)}).String()
		s["sasl.login.callback.handler.class"] = security + "oauthbearer.OAuthBearerLoginCallbackHandler"
		s["sasl.jaas.config"] = security + "oauthbearer.OAuthBearerLoginModule required;"
		return err
	}
	if f.user == "" {
		return nil
	}
	s[access.Mechanism] = strings.ToUpper(cmp.Or(f.mechanism, access.DefaultMechanism))
	if f.password == "" {
		s[access.User] = f.user
		return nil
	}
	module := "scram.ScramLoginModule"
	if s[access.Mechanism] == "PLAIN" {
		module = "plain.PlainLoginModule"
	}
	password, err := cli.ReadSecret(f.password, nil)
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace
	s["sasl.jaas.config"] = fmt.Sprintf(`%s%s required username="%s" password="%s";`, security, module, quote(f.user), quote(password))
	return err
}

// certificates adds the TLS files to s. The client certificate is copied, because Java clients
// cannot read it and its key from two files.
func (f *createFlags) certificates(s access.Settings) (err error) {
	if f.ca != "" {
		s["ssl.truststore.type"] = "PEM"
		if s[access.TrustFile], err = filepath.Abs(f.ca); err != nil {
			return err
		}
	}
	if f.cert == "" {
		return nil
	}
	s["ssl.keystore.type"] = "PEM"
	if s["ssl.keystore.certificate.chain"], err = pemBlocks(f.cert, "CERTIFICATE"); err != nil {
		return err
	}
	s["ssl.keystore.key"], err = pemBlocks(cmp.Or(f.key, f.cert), "PRIVATE KEY")
	return err
}

// pemBlocks returns the PEM blocks of a file whose type ends in kind.
func pemBlocks(path, kind string) (string, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	var blocks []byte
	for block, rest := pem.Decode(raw); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, kind) {
			blocks = append(blocks, pem.EncodeToMemory(block)...)
		}
	}
	if blocks == nil {
		return "", fmt.Errorf("%s contains no %s in PEM format", path, strings.ToLower(kind))
	}
	return string(blocks), nil
}

// escape returns a value for a properties file, in ASCII, since Java reads such files as Latin-1.
// The exception is characters beyond U+FFFF, whose escapes Chronik's parser does not combine.
func escape(value string) string {
	var b strings.Builder
	for _, r := range value {
		switch {
		case r == '\\':
			b.WriteString(`\\`)
		case r == '\n':
			b.WriteString(`\n`)
		case (r < ' ' || r > '~') && utf16.RuneLen(r) == 1:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
