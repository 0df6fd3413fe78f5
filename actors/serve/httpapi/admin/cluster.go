package admin

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"

	"chronik/actors/serve/httpapi"
	"chronik/protocol/adminapi"
)

func (a api) cluster(r *http.Request) (*adminapi.Cluster, error) {
	c, err := a.opts.Cluster(r.Context())
	return hiddenFrom(r).cluster(c), err
}

func (a api) change(r *http.Request, c adminapi.Change) (*adminapi.Progress, error) {
	c.Action = r.PathValue("action")
	if c.DryRun && c.Action != adminapi.ActionRebalance && c.Action != adminapi.ActionUpgrade {
		return nil, httpapi.Errorf(http.StatusBadRequest, "%s does not support dry_run, and nothing was changed: omit dry_run to apply the change", c.Action)
	}
	return a.opts.Change(r.Context(), c)
}

func (a api) canStop(r *http.Request) (*adminapi.StopCheck, error) {
	query := r.URL.Query()
	allow, err := strconv.ParseBool(cmp.Or(query.Get("allow_single_replica"), "false"))
	if err != nil {
		return nil, httpapi.Errorf(http.StatusBadRequest, "allow_single_replica must be true or false")
	}
	if query.Has("node") && query.Get("node") == "" {
		return nil, httpapi.Errorf(http.StatusBadRequest, "node is empty: give an id or a name, or omit it to check this node")
	}
	return a.opts.CanStop(r.Context(), adminapi.StopQuery{Node: query.Get("node"), AllowSingleReplica: allow})
}

func (a api) doctor(r *http.Request) (*adminapi.Diagnosis, error) {
	diagnose := a.opts.Diagnosis
	if query := r.URL.Query(); query.Has("node") {
		node, err := strconv.ParseInt(query.Get("node"), 10, 32)
		if err != nil {
			return nil, httpapi.Errorf(http.StatusBadRequest, "node must be a broker id")
		}
		diagnose = func() (*adminapi.Diagnosis, error) { return a.opts.PeerDiagnosis(r.Context(), int32(node)) }
	}
	d, err := diagnose()
	if err != nil {
		return nil, err
	}
	visible := *d
	visible.Findings = hiddenFrom(r).findings(d.Findings)
	return &visible, nil
}

func (a api) overview(r *http.Request) (*adminapi.Overview, error) {
	o, err := a.opts.Overview(r.Context())
	if err != nil {
		return nil, err
	}
	return hiddenFrom(r).overview(o), nil
}

func (a api) topics(r *http.Request) ([]adminapi.Topic, error) {
	all, err := a.opts.Topics(r.Context())
	h := hiddenFrom(r)
	return without(all, func(t adminapi.Topic) bool { return h.topic(t.Name) }), err
}

func (a api) compare(r *http.Request) (*adminapi.Comparison, error) {
	q, err := parseCompareQuery(r.URL.Query())
	if err != nil {
		return nil, err
	}
	if hiddenFrom(r).topic(q.Topic) {
		return nil, httpapi.Errorf(http.StatusForbidden, "an ACL denies you DESCRIBE on topic %q", q.Topic)
	}
	return a.opts.Compare(r.Context(), q)
}

func parseCompareQuery(values url.Values) (adminapi.CompareQuery, error) {
	q := adminapi.CompareQuery{Topic: values.Get("topic")}
	if q.Topic == "" {
		return q, httpapi.Errorf(http.StatusBadRequest, "the query parameter topic is required")
	}
	p, err := strconv.ParseInt(values.Get("partition"), 10, 32)
	if err != nil || p < 0 {
		return q, httpapi.Errorf(http.StatusBadRequest, "partition %q is not a number from 0 to 2147483647", values.Get("partition"))
	}
	q.Partition = int32(p)
	for name, to := range map[string]*int64{"from": &q.From, "to": &q.To} {
		text := values.Get(name)
		if text == "" {
			continue
		}
		if *to, err = strconv.ParseInt(text, 10, 64); err != nil || *to < 0 {
			return q, httpapi.Errorf(http.StatusBadRequest, "%s %q is not an offset", name, text)
		}
	}
	return q, nil
}
