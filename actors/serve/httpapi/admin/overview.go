package admin

import "net/http"

func (a api) overview(w http.ResponseWriter, r *http.Request) {
	o, err := a.opts.Overview(r.Context())
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, hiddenFrom(r).overview(o))
}
