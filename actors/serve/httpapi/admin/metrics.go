package admin

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
)

// metrics serves all series but those with a hidden name in their topic or group label.
func (a api) metrics(w http.ResponseWriter, r *http.Request) {
	gatherer := a.opts.Gatherer
	if h := hiddenFrom(r); h != nil {
		gatherer = prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
			families, err := a.opts.Gatherer.Gather()
			for _, f := range families {
				f.Metric = slices.DeleteFunc(f.GetMetric(), func(m *dto.Metric) bool { return slices.ContainsFunc(m.GetLabel(), h.label) })
			}
			return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.GetMetric()) == 0 }), err
		})
	}
	promhttp.HandlerFor(gatherer, promhttp.HandlerOpts{}).ServeHTTP(w, r)
}

func (h filter) label(l *dto.LabelPair) bool {
	switch l.GetName() {
	case "topic":
		return h.topic(l.GetValue())
	case "group":
		unquoted, err := strconv.Unquote(l.GetValue()) // a name that is not UTF-8 is quoted
		return h.group(l.GetValue()) || err == nil && h.group(unquoted)
	}
	return false
}
