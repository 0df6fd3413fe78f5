package admin

import (
	"net/http"
)

func (a api) doctor(w http.ResponseWriter, r *http.Request) {
	d, err := a.opts.Diagnosis()
	if err != nil {
		fail(w, err)
		return
	}
	visible := *d
	visible.Findings = hiddenFrom(r).findings(d.Findings)
	answer(w, http.StatusOK, &visible)
}
