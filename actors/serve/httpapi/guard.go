package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// AnyName in [Options.Names] accepts every host name.
const AnyName = "*"

// privateDomains cannot hold public web sites.
var privateDomains = []string{"localhost", "local", "internal", "svc", "home.arpa"}

// guarded rejects requests from pages of other web sites. Such a page can resolve its own host
// name to the node's address (DNS rebinding), so only the Host header identifies it. anyHost
// skips that check for public routes, because some load balancers send names of their own.
func guarded(next http.Handler, names []string, anyHost bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !anyHost && !isOwnName(hostOf(r.Host), names) {
			rejectName(w, hostOf(r.Host))
			return
		}
		for _, origin := range r.Header.Values("Origin") {
			u, err := url.Parse(origin)
			if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || !isOwnName(u.Hostname(), names) {
				rejectName(w, origin)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

func rejectName(w http.ResponseWriter, name string) {
	writeError(w, Errorf(http.StatusForbidden,
		"%q is not a known host name of this node: use its IP address, or add the name to its --admin-names", name))
}

// hostOf returns the host of HOST[:PORT].
func hostOf(addr string) string {
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return strings.Trim(addr, "[]")
}

// isOwnName reports whether host cannot be a public web site: it is an IP address, a name without
// a dot or in a private domain, or one of the node's names.
func isOwnName(host string, names []string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if _, err := netip.ParseAddr(host); err == nil || !strings.Contains(host, ".") {
		return true
	}
	for _, d := range privateDomains {
		if strings.HasSuffix(host, "."+d) {
			return true
		}
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return name == AnyName || strings.ToLower(strings.TrimSuffix(name, ".")) == host
	})
}
