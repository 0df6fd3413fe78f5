package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"chronik/protocol/adminapi"
)

func (a api) topics(w http.ResponseWriter, r *http.Request) {
	t, err := a.opts.Topics(r.Context())
	if err != nil {
		fail(w, err)
		return
	}
	hidden := hiddenFrom(r)
	answer(w, http.StatusOK, without(t, func(t adminapi.Topic) bool { return hidden.topic(t.Name) }))
}

func (a api) compare(w http.ResponseWriter, r *http.Request) {
	q, err := parseCompareQuery(r.URL.Query())
	if err != nil {
		answer(w, http.StatusBadRequest, failure{err.Error()})
		return
	}
	if hiddenFrom(r).topic(q.Topic) {
		answer(w, http.StatusForbidden, failure{fmt.Sprintf("an ACL denies you DESCRIBE on topic %q", q.Topic)})
		return
	}
	c, err := a.opts.Compare(r.Context(), q)
	if err != nil {
		fail(w, err)
		return
	}
	answer(w, http.StatusOK, c)
}

func parseCompareQuery(values url.Values) (adminapi.CompareQuery, error) {
	q := adminapi.CompareQuery{Topic: values.Get("topic")}
	if q.Topic == "" {
		return q, fmt.Errorf("the query names no topic")
	}
	p, err := strconv.ParseInt(values.Get("partition"), 10, 32)
	if err != nil || p < 0 {
		return q, fmt.Errorf("partition %q is not a number", values.Get("partition"))
	}
	q.Partition = int32(p)
	for name, to := range map[string]*int64{"from": &q.From, "to": &q.To} {
		text := values.Get(name)
		if text == "" {
			continue
		}
		if *to, err = strconv.ParseInt(text, 10, 64); err != nil || *to < 0 {
			return q, fmt.Errorf("%s %q is not an offset", name, text)
		}
	}
	return q, nil
}
