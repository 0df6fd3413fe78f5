package admin

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"
)

func (a api) metrics(w http.ResponseWriter, r *http.Request) {
	promhttp.HandlerFor(a.opts.Gatherer, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}
