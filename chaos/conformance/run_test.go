package conformance

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// question is one request: of which kind, how it differs from a good one, and a version.
type question struct {
	api     string
	variant string
	version int16
}

// run asks a broker everything and returns its answers.
func run(addr string, patience time.Duration) (map[question]string, error) {
	p := &peer{addr: addr, patience: patience}
	defer p.close()
	w, err := build(p)
	if err != nil {
		return nil, fmt.Errorf("prepare: %w", err)
	}
	versions, err := advertised(p)
	if err != nil {
		return nil, err
	}
	answers := map[question]string{}
	for i := range apis {
		a := &apis[i]
		for v := max(a.from, versions[a.key].MinVersion); v <= versions[a.key].MaxVersion; v++ {
			for _, x := range asked(a, w, v) {
				q := question{strings.TrimSpace(a.key.Name() + " " + a.how), x.name, v}
				if answers[q], err = answer(p, w, a, v, x, &own{name: fmt.Sprintf("own-%d", len(answers))}); err != nil {
					return nil, fmt.Errorf("%v: %w", q, err)
				}
			}
		}
	}
	return answers, nil
}

// advertised returns the versions that a broker serves and kmsg knows.
func advertised(p *peer) (map[kmsg.Key]kmsg.ApiVersionsResponseApiKey, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	resp, err := must[*kmsg.ApiVersionsResponse](p, req)
	if err != nil {
		return nil, err
	}
	out := map[kmsg.Key]kmsg.ApiVersionsResponseApiKey{}
	for _, k := range resp.ApiKeys {
		if req := kmsg.RequestForKey(k.ApiKey); req != nil {
			k.MaxVersion = min(k.MaxVersion, req.MaxVersion())
			out[kmsg.Key(k.ApiKey)] = k
		}
	}
	for i := range apis {
		if _, ok := out[apis[i].key]; !ok {
			return nil, fmt.Errorf("%s is not served", apis[i].key.Name())
		}
	}
	return out, nil
}

// asked returns the variants that differ on the wire in a version.
func asked(a *api, w *world, version int16) (out []variant) {
	request := func() kmsg.Request {
		req := a.request(w, version, &own{name: "own", member: "member", generation: 1})
		req.SetVersion(version)
		return req
	}
	seen, only := map[string]bool{}, regexp.MustCompile(a.only)
	for i, x := range variants(request()) {
		if i > 0 && !only.MatchString(x.name) {
			continue
		}
		req := request()
		x.apply(reflect.ValueOf(req).Elem())
		if wire := string(frame(req, 0)); !seen[wire] {
			seen[wire] = true
			out = append(out, x)
		}
	}
	return out
}

// answer asks one question.
func answer(p *peer, w *world, a *api, version int16, x variant, o *own) (string, error) {
	if a.prepare != nil {
		if err := a.prepare(p, o); err != nil {
			return "", fmt.Errorf("prepare: %w", err)
		}
	}
	req := a.request(w, version, o)
	req.SetVersion(version)
	x.apply(reflect.ValueOf(req).Elem())
	if j, ok := req.(*kmsg.JoinGroupRequest); ok && j.Group != "" && j.Group != null && j.Group != o.name {
		j.Group += o.name // it comes to life, and is nobody else's
	}
	if h, ok := req.(*kmsg.ConsumerGroupHeartbeatRequest); ok && h.Group != "" && h.Group != null && h.Group != o.name {
		h.Group += o.name
	}
	resp, instead, err := p.ask(req)
	if err != nil || instead != "" {
		return instead, err
	}
	return render(resp, o.name), nil
}
