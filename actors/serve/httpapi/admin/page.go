package admin

import (
	"cmp"
	"crypto/sha256"
	_ "embed" // the page
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"chronik/protocol/adminapi"
)

// pageRows is the maximum number of rows in the tables of topics and groups.
const pageRows = 100

//go:embed page.css
var pageStyle string

// pagePolicy forbids browsers to load or run anything, whatever client-chosen names the page holds.
var pagePolicy = func() string {
	sum := sha256.Sum256([]byte(pageStyle))
	return "default-src 'none'; style-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'; form-action 'none'; base-uri 'none'; frame-ancestors 'none'"
}()

// pageData is what the page shows.
type pageData struct {
	*adminapi.Overview
	Problem                string // why the overview is unavailable
	MoreTopics, MoreGroups int
}

// page serves the overview as HTML.
func (a api) page(w http.ResponseWriter, r *http.Request) {
	status, data := http.StatusOK, pageData{}
	o, err := a.overview(r)
	if err != nil {
		status, data.Problem = http.StatusServiceUnavailable, err.Error()
	} else {
		first := *o
		slices.SortFunc(first.Topics, func(a, b adminapi.TopicLoad) int {
			return cmp.Or(cmp.Compare(b.InRate+b.OutRate, a.InRate+a.OutRate), cmp.Compare(b.BytesIn+b.BytesOut, a.BytesIn+a.BytesOut), cmp.Compare(a.Topic, b.Topic))
		})
		slices.SortFunc(first.Groups, func(a, b adminapi.GroupLag) int {
			return cmp.Or(cmp.Compare(b.Lag, a.Lag), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic))
		})
		data.MoreTopics, data.MoreGroups = max(o.Cluster.Topics-pageRows, 0), max(len(o.Groups)-pageRows, 0)
		first.Topics, first.Groups = first.Topics[:min(len(o.Topics), pageRows)], first.Groups[:min(len(o.Groups), pageRows)]
		data.Overview = &first
	}
	h := w.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", pagePolicy)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	io.WriteString(w, data.markup()) //nolint:errcheck // the client has disconnected
}

// thousands formats a number with separators: 1,234,567.
func thousands(n int64) string {
	digits := strconv.FormatInt(n, 10)
	var out strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 && digits[i-1] != '-' {
			out.WriteByte(',')
		}
		out.WriteRune(d)
	}
	return out.String()
}

func sizeText(n int64) string {
	const step = 1024
	size, unit := float64(n), 0
	for size >= step && unit < 4 {
		size, unit = size/step, unit+1
	}
	if unit == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %ciB", size, " KMGT"[unit])
}

func timeLagText(g adminapi.GroupLag) string {
	switch {
	case g.Lag == 0:
		return ""
	case g.LagSeconds == nil:
		return "?"
	}
	return time.Duration(*g.LagSeconds * float64(time.Second)).Round(time.Second).String()
}
