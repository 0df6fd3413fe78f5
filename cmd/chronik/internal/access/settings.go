package access

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/magiconair/properties"

	"chronik/protocol/text"
)

// Settings are client settings under the keys of Java clients. Keys of librdkafka are renamed where
// Java has an equivalent.
type Settings map[string]string

// Keys of settings.
const (
	Protocol     = "security.protocol"
	Bootstrap    = "bootstrap.servers"
	Mechanism    = "sasl.mechanism"
	User         = "sasl.username"
	Password     = "sasl.password"
	TrustFile    = "ssl.truststore.location"
	CertFile     = "ssl.certificate.location"
	KeyFile      = "ssl.key.location"
	trustPass    = "ssl.truststore.password"
	trustPEM     = "ssl.truststore.certificates"
	storeFile    = "ssl.keystore.location"
	storePass    = "ssl.keystore.password"
	chainPEM     = "ssl.keystore.certificate.chain"
	keyPEM       = "ssl.keystore.key"
	keyPass      = "ssl.key.password"
	nameCheck    = "ssl.endpoint.identification.algorithm"
	trustCheck   = "enable.ssl.certificate.verification"
	jaas         = "sasl.jaas.config"
	tokenSession = "tokenauth"
)

// aliases are librdkafka's names for settings of Java's clients.
var aliases = map[string]string{
	"sasl.mechanisms":      Mechanism,
	"metadata.broker.list": Bootstrap,
	"ssl.ca.location":      TrustFile,
	"ssl.ca.pem":           trustPEM,
	"ssl.certificate.pem":  chainPEM,
	"ssl.key.pem":          keyPEM,

	"sasl.oauthbearer.client.id":     clientID,
	"sasl.oauthbearer.client.secret": clientSecret,
}

// A trailing backslash joins two lines, so a secret's line could become part of a value that
// messages quote.
var (
	quoted     = []string{Protocol, Bootstrap, AdminServers, AdminPlaintext, Mechanism, User, TrustFile, CertFile, KeyFile, storeFile, tokenURL, endpointCA}
	secretLine = regexp.MustCompile(`(sasl|ssl)\.([a-z]+\.)?(password|jaas\.config|key|key\.pem)[\s=:]|client\.secret[\s=:]`)
)

// ReadFile reads a properties file as Java clients do.
func ReadFile(path string) (Settings, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return Parse(path, raw)
}

// Parse is ReadFile for a file's content. The path is used in errors.
func Parse(path string, raw []byte) (s Settings, err error) {
	if raw, err = text.DecodeVerbatim(raw); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	all, err := loader.LoadBytes(plainSpaces(raw))
	if err != nil {
		return nil, fmt.Errorf("%s is not a properties file: each line must be KEY=VALUE", path) // the error may quote a secret
	}
	s = make(Settings, all.Len())
	for _, key := range all.Keys() {
		value, _ := all.Get(key)
		if strings.HasPrefix(key, "\x00") {
			continue // reserved for settings that do not come from a file
		}
		if known, ok := aliases[key]; ok {
			key = known
		}
		if slices.Contains(quoted, key) && secretLine.MatchString(value) {
			return nil, fmt.Errorf("%s: the line of a secret is part of %s: remove the backslash at the end of the line before it", path, key)
		}
		s[key] = strings.TrimRight(value, " \t")
	}
	if err := cmp.Or(s.readJAAS(), s.checkTypos(), s.RequirePrefixes(s[Bootstrap])); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if brokers, ok := s[Bootstrap]; ok {
		s[Bootstrap] = TrimProtocols(brokers)
	}
	return s, nil
}

// passwordOrSpace matches a no-break space, or the setting of a password or other secret with its
// value as group 1: in quotes as in sasl.jaas.config, or else up to the end of the line.
var passwordOrSpace = regexp.MustCompile(`(?:password|[sS]ecret)[ \t\x{a0}]*[=: \t\x{a0}][ \t\x{a0}]*("(?:[^"\\\n]|\\.)*"|.*)|\x{a0}`)

// plainSpaces replaces no-break spaces, which come with text copied from web pages, by spaces.
// Those in passwords stay.
func plainSpaces(raw []byte) []byte {
	return passwordOrSpace.ReplaceAllFunc(raw, func(match []byte) []byte {
		from, to := len(match), len(match)
		if at := passwordOrSpace.FindSubmatchIndex(match); at[2] >= 0 {
			from, to = at[2], at[3]
		}
		plain := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\u00a0"), []byte(" ")) }
		return slices.Concat(plain(match[:from]), match[from:to], plain(match[to:]))
	})
}

// jaasOption is one option of a login module: NAME=VALUE, the value in quotes if it is
// more than a word.
var jaasOption = regexp.MustCompile(`([\w.]+)\s*=\s*("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[^\s;"']+)`)

// Java's classes for OAUTHBEARER, without their packages.
const (
	oauthModule  = "OAuthBearerLoginModule"
	oauthHandler = ".OAuthBearerLoginCallbackHandler"
)

// readJAAS replaces sasl.jaas.config by the credentials in it.
func (s Settings) readJAAS() error {
	entry, ok := s[jaas]
	delete(s, jaas)
	if !ok || strings.TrimSpace(entry) == "" {
		return nil
	}
	module := strings.Fields(entry)[0]
	_, options, _ := strings.Cut(entry, module)
	module = module[strings.LastIndexByte(module, '.')+1:]
	switch module {
	case "PlainLoginModule", "ScramLoginModule", oauthModule:
	default:
		return errors.New(jaas + " has an unsupported login module: use PlainLoginModule, ScramLoginModule or " + oauthModule)
	}
	for _, option := range jaasOption.FindAllStringSubmatch(options, -1) {
		value := option[2]
		if quoted := value[0] == '"' || value[0] == '\''; quoted {
			value = unescape(value[1 : len(value)-1])
		}
		if key := oauthOptions[option[1]]; module == oauthModule && key != "" && s[key] == "" {
			s[key] = value
		}
		switch option[1] {
		case "username":
			s[User] = value
		case "password":
			s[Password] = value
		case tokenSession:
			s[tokenSession] = value
		}
	}
	if module != oauthModule && (s[User] == "" || s[Password] == "") {
		return errors.New(jaas + ` has no username="..." and password="..."`)
	}
	return nil
}

// unescape reads backslashes as Java does in quoted words.
func unescape(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+1 < len(s) {
			i++
			if at := strings.IndexByte("nrtbf", s[i]); at >= 0 {
				b.WriteByte("\n\r\t\b\f"[at])
				continue
			}
		}
		b.WriteByte(s[i])
	}
	return b.String()
}

// unsupported are keys that change how a client connects, and so cannot be ignored.
var unsupported = []string{"config.providers", "sasl.login.class", "sasl.login.callback.handler.class", "sasl.client.callback.handler.class", "ssl.engine.factory.class"}

// protocol reports whether security.protocol uses TLS and SASL.
func (s Settings) protocol() (encrypted, login bool, err error) {
	for _, key := range unsupported {
		builtIn := strings.HasPrefix(s[key], "org.apache.kafka.") && strings.HasSuffix(s[key], oauthHandler)
		if s[key] != "" && !builtIn {
			return false, false, fmt.Errorf("%s is not supported", key)
		}
	}
	switch p := strings.ToUpper(s[Protocol]); p {
	case "", "PLAINTEXT":
		return false, false, nil
	case "SSL":
		return true, false, nil
	case "SASL_PLAINTEXT":
		return false, true, nil
	case "SASL_SSL":
		return true, true, nil
	default:
		return false, false, fmt.Errorf("%s %q is not one of PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL", Protocol, s[Protocol])
	}
}

// Require adds TLS or SASL to security.protocol.
func (s Settings) Require(encrypted, login bool) error {
	e, l, err := s.protocol()
	if err != nil {
		return err
	}
	names := []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}
	i := 0
	if encrypted || e {
		i |= 1
	}
	if login || l {
		i |= 2
	}
	s[Protocol] = names[i]
	return nil
}

// WantsPassword reports whether the settings name a user without a password.
func (s Settings) WantsPassword() bool {
	_, login, err := s.protocol()
	return err == nil && login && !s.WantsToken() && s[User] != "" && s[Password] == ""
}

// off reports whether a setting is present and disables a check.
func off(value string, ok bool) bool {
	return ok && slices.Contains([]string{"", "none", "false"}, strings.ToLower(value))
}
