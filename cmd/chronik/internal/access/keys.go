package access

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"chronik/protocol/text"
)

// Chronik's own keys. Java clients ignore them.
const (
	AdminServers   = "chronik.admin.servers"
	AdminPlaintext = "chronik.admin.plaintext"
)

// publicKeys are the connection settings whose values may be shown. Store types are detected from
// the content, so their keys are accepted and not read.
var publicKeys = []string{
	Bootstrap, AdminServers, AdminPlaintext, Protocol, Mechanism, User, TrustFile, CertFile, KeyFile, storeFile,
	nameCheck, trustCheck, tokenSession, tokenURL, clientID, scope, endpointCA,
	"ssl.truststore.type", "ssl.keystore.type", "sasl.oauthbearer.method",
}

// connectionKeys are all keys that configure a connection.
var connectionKeys = slices.Concat(publicKeys, unsupported,
	[]string{Password, trustPass, trustPEM, storePass, chainPEM, keyPEM, keyPass, jaas, clientSecret})

// keyLike matches what can be a Kafka setting. Other keys may be the rest of a secret that was
// broken across lines, and are never shown.
var keyLike = regexp.MustCompile(`^[A-Za-z]+([._][A-Za-z]+)+$`)

// notAKey is shown in place of a key that keyLike does not match.
const notAKey = "(a line that is not a setting)"

// OtherKeys returns the sorted keys that do not configure a connection.
func (s Settings) OtherKeys() []string {
	var keys []string
	for key := range s {
		if !slices.Contains(connectionKeys, key) && !strings.HasPrefix(key, "\x00") {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// DescribeKey returns an unknown key for a message, with the connection key that it resembles.
func DescribeKey(key string) string {
	if !keyLike.MatchString(key) {
		return notAKey
	}
	if near := text.Nearest(key, connectionKeys); near != "" {
		return fmt.Sprintf("%s (did you mean %s?)", key, near)
	}
	return key
}

// checkTypos rejects a mistyped key whose absence would send a command to another cluster or over
// an unencrypted connection.
func (s Settings) checkTypos() error {
	for _, key := range s.OtherKeys() {
		near := text.Nearest(key, []string{Bootstrap, AdminServers, Protocol})
		if near != "" && s[near] == "" && key != "security.providers" && keyLike.MatchString(key) {
			return fmt.Errorf("unknown key %s, did you mean %s?", key, near)
		}
	}
	return nil
}

// Redacted returns the connection settings without passwords, keys and certificates.
func (s Settings) Redacted() Settings {
	shown := maps.Clone(s)
	for key := range s {
		switch {
		case !slices.Contains(connectionKeys, key):
			delete(shown, key)
		case !slices.Contains(publicKeys, key):
			shown[key] = "(hidden)"
		}
	}
	if endpoint, ok := shown[tokenURL]; ok {
		shown[tokenURL] = "(hidden)"
		if u, err := url.Parse(endpoint); err == nil {
			u.User, u.RawQuery = nil, ""
			shown[tokenURL] = u.String()
		}
	}
	return shown
}

// PathKeys are the keys whose values are file paths.
var PathKeys = []string{TrustFile, CertFile, KeyFile, storeFile, endpointCA}

// HasOwnCA reports whether connections use TLS and accept only servers of a CA that the settings
// name.
func (s Settings) HasOwnCA() bool {
	encrypted, _, _ := s.protocol()
	value, ok := s[trustCheck]
	return encrypted && s[TrustFile]+s[trustPEM] != "" && !off(value, ok)
}

// protocolPrefix matches a security protocol before an address, as Kafka's listeners are written.
var protocolPrefix = regexp.MustCompile(`(?i)\b(SASL_SSL|SASL_PLAINTEXT|SSL)://`)

// TrimProtocols removes prefixes such as SASL_SSL:// from a list of brokers.
func TrimProtocols(brokers string) string { return protocolPrefix.ReplaceAllString(brokers, "") }

// RequirePrefixes adds the TLS and SASL that the prefixes in a list of brokers name.
func (s Settings) RequirePrefixes(brokers string) error {
	prefixes := strings.ToUpper(strings.Join(protocolPrefix.FindAllString(brokers, -1), ""))
	if prefixes == "" {
		return nil
	}
	return s.Require(strings.Contains(prefixes, "SSL:"), strings.Contains(prefixes, "SASL_"))
}
