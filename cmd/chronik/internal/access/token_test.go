package access

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2/clientcredentials"

	"chronik/actors/serve/sasl/oauth"
	"chronik/actors/serve/sasl/oauth/oauthtest"
)

func tokenTestFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return filepath.ToSlash(path)
}

func tokenClient(t *testing.T, properties string) (*Client, error) {
	t.Helper()
	s, err := ReadFile(tokenTestFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"+properties))
	if err != nil {
		return nil, err
	}
	return s.Client()
}

// sentToken returns the token in the client's first SASL message.
func sentToken(t *testing.T, c *Client, addr string) (string, error) {
	t.Helper()
	_, message, err := c.login.Authenticate(t.Context(), addr)
	if err != nil {
		return "", err
	}
	_, token, err := oauth.ParseMessage(message)
	require.NoError(t, err)
	return token, nil
}

func TestTokenFromProperties(t *testing.T) {
	t.Parallel()
	i := oauthtest.New(true)
	t.Cleanup(i.Close)
	cfg, ca := i.Config(), tokenTestFile(t, string(i.CA()))
	cfg.CA = ca
	v, err := oauth.New(cfg, oauth.Options{LoadTimeout: time.Minute})
	require.NoError(t, err)
	t.Cleanup(v.Close)
	const module = "sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required "
	endpoint := tokenURL + "=" + i.URL + "/token\n"
	for _, properties := range []string{
		endpoint + "sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler\n" +
			module + `clientId="app" clientSecret="` + oauthtest.ClientSecret + `" ssl.truststore.location="` + ca + `";`,
		endpoint + clientID + "=app\n" + clientSecret + "=" + oauthtest.ClientSecret + "\n" + module + `ssl.truststore.location="` + ca + `";`,
		endpoint + "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=app\nsasl.oauthbearer.client.secret=" + oauthtest.ClientSecret + "\nhttps.ca.location=" + ca,
		tokenURL + "=file://" + tokenTestFile(t, i.Token("app", nil)+"\n"),
	} {
		c, err := tokenClient(t, properties)
		require.NoError(t, err, properties)
		token, err := sentToken(t, c, "broker.test:9092")
		require.NoError(t, err, properties)
		id, err := v.Verify(t.Context(), token)
		require.NoError(t, err)
		require.Equal(t, "app", id.Subject)
	}

	credentials := clientID + "=app\n" + clientSecret + "=hunter2\n"
	for properties, reason := range map[string]string{
		"":       "needs a token",
		endpoint: "needs " + clientID,
		tokenURL + "=http://idp.test/token\n" + credentials:           "must use https",
		tokenURL + "=" + i.URL + "\\\n" + clientSecret + "=hunter2\n": "remove the backslash",
		endpoint + credentials:                                             "certificate",
		endpoint + credentials + endpointCA + "=" + ca:                     `401, error "invalid_client"`,
		tokenURL + "=file:hunter2":                                         "cannot open the token file",
		tokenURL + "=file:" + tokenTestFile(t, "hunter2\nx"):               "malformed",
		tokenURL + "=file:" + tokenTestFile(t, strings.Repeat("t", 1<<20)): "exceeds 65536 bytes",
	} {
		c, err := tokenClient(t, properties)
		if err == nil {
			_, err = sentToken(t, c, "broker.test:9092")
		}
		require.ErrorContains(t, err, reason)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestTokenIsRenewed(t *testing.T) {
	t.Parallel()
	i, now := oauthtest.New(false), time.Now()
	t.Cleanup(i.Close)
	e := &endpoint{http: i.Client(), now: func() time.Time { return now }, grant: clientcredentials.Config{
		ClientID: "app", ClientSecret: oauthtest.ClientSecret, TokenURL: i.URL + "/token",
	}}
	after := func(d time.Duration) string {
		now = now.Add(d)
		token, _ := e.token(t.Context())
		return token
	}
	first := after(0)
	require.Equal(t, first, after(20*time.Minute))
	require.EqualValues(t, 1, i.TokenRequests.Load())
	second := after(20 * time.Minute)
	require.NotEmpty(t, second)
	require.NotEqual(t, first, second)
	i.Down.Store(true)
	require.Equal(t, second, after(40*time.Minute), "an outage is bridged")
	require.Empty(t, after(30*time.Minute), "an expired token is not sent")
}

// Goal: a token file is reread, serves both APIs, and is not sent unencrypted to another host
// unless the user chose the mechanism.
func TestTokenFile(t *testing.T) {
	t.Parallel()
	path, s := tokenTestFile(t, "one\n"), Settings{User: "admin", Password: "secret"}
	require.NoError(t, s.UseToken(path, ""))
	c, err := s.Client()
	require.NoError(t, err)
	token, err := sentToken(t, c, "127.0.0.1:9092")
	require.NoError(t, err)
	require.Equal(t, "one", token)
	_, err = sentToken(t, c, "broker.test:9092")
	require.ErrorContains(t, err, "not sent without TLS")

	require.NoError(t, os.WriteFile(path, []byte("two"), 0o600))
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer two" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(api.Close)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, api.URL, http.NoBody)
	require.NoError(t, err)
	resp, err := c.Do(req)
	require.NoError(t, err)
	resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
}

func TestTokenFromEnvironmentYieldsToOtherCredentials(t *testing.T) {
	t.Parallel()
	for _, s := range []Settings{{}, {Protocol: "SASL_SSL"}, {Mechanism: "oauthbearer"}} {
		require.True(t, s.AcceptsToken(), s)
	}
	for _, s := range []Settings{{User: "a"}, {Mechanism: "PLAIN"}, {Protocol: "SSL"}, {CertFile: "c"}, {Mechanism: "OAUTHBEARER", tokenURL: "u"}} {
		require.False(t, s.AcceptsToken(), s)
	}
}
