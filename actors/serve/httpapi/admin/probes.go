package admin

import (
	"net/http"

	"chronik/protocol/adminapi"
)

func (a api) ready(r *http.Request) (adminapi.Readiness, error) {
	reasons := hiddenFrom(r).texts(a.opts.Ready())
	return adminapi.Readiness{Ready: len(reasons) == 0, Reasons: reasons, Degraded: a.degraded(r)}, nil
}

func (a api) serving(r *http.Request) (adminapi.Serving, error) {
	reasons := hiddenFrom(r).texts(a.opts.Serving())
	return adminapi.Serving{Serving: len(reasons) == 0, Reasons: reasons, Degraded: a.degraded(r)}, nil
}

func (a api) health(r *http.Request) (adminapi.Health, error) {
	reasons := hiddenFrom(r).texts(a.opts.Health())
	return adminapi.Health{Healthy: len(reasons) == 0, Reasons: reasons}, nil
}

func (a api) degraded(r *http.Request) []string {
	if a.opts.Degraded == nil {
		return nil
	}
	return hiddenFrom(r).texts(a.opts.Degraded())
}
