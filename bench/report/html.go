package report

import (
	_ "embed"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"chronik/protocol/text"
)

//go:embed page.css
var style string

// curve is one result with the name and colour that it has in all plots.
type curve struct {
	name, colour string
	res          Result
}

// HTML writes a page that shows one report, or compares several. It refers to
// nothing outside of itself.
func HTML(w io.Writer, reports []*Report) error {
	var p page
	p.WriteString(`<!DOCTYPE html><html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">`)
	p.WriteString("<title>chronik bench</title><style>\n" + style + "</style></head><body><h1>chronik bench</h1>\n")
	var curves []curve
	for _, r := range reports {
		p.run(r, colour(len(curves)))
		for _, res := range r.All() {
			curves = append(curves, curve{name: curveName(r, res, len(reports) > 1), colour: colour(len(curves)), res: res})
		}
	}
	p.WriteString(`<h2>Plots</h2><p class="legend">`)
	for _, c := range curves {
		p.Add(`<span><i style="background:%s"></i>%s</span>`, c.colour, c.name)
	}
	p.WriteString("</p>\n<div class=\"plots\">\n")
	for _, plot := range plots(reports, curves) {
		p.Add("<figure><h3>%s</h3>", plot.title)
		p.WriteString(plot.svg() + "</figure>\n")
	}
	p.WriteString("</div></body></html>\n")
	_, err := io.WriteString(w, p.String())
	return err
}

// page is one in the making.
type page struct{ text.Markup }

// run adds one report's figures and settings.
func (p *page) run(r *Report, colour string) {
	p.Add(`<h2><i style="background:%s"></i>%s</h2>`+"\n"+`<div class="scroll"><table><tr>`, colour, r.Title())
	for _, c := range Columns {
		p.Add("<th>%s</th>", c)
	}
	for _, row := range r.Rows() {
		p.WriteString("</tr>\n<tr>")
		for _, c := range row {
			p.Add("<td>%s</td>", c)
		}
	}
	p.WriteString("</tr></table></div>\n<ul>")
	for _, s := range r.Remarks() {
		p.Add("<li>%s</li>", s)
	}
	p.WriteString("</ul>\n<details><summary>settings</summary><dl>")
	for _, f := range r.facts() {
		p.Add("<dt>%s</dt><dd>%s</dd>", f[0], f[1])
	}
	p.WriteString("</dl></details>\n")
}

func curveName(r *Report, res Result, many bool) string {
	name := fmt.Sprintf("%s, %d partitions, %s bytes, %d clients", res.Workload, res.Partitions, res.RecordSize, res.Clients)
	if many {
		name = r.Title() + ": " + name
	}
	return name
}

// facts are a report's circumstances.
func (r *Report) facts() [][2]string {
	s := r.Settings
	facts := [][2]string{
		{"started", r.Started.Format(time.RFC3339)},
		{"tool", r.Tool},
		{"machine", fmt.Sprintf("%d cores, %s, %.1f GiB, %s/%s %s, load before %s", r.Machine.Cores, r.Machine.CPU, float64(r.Machine.Memory)/(1<<30), r.Machine.OS, r.Machine.Arch, r.Machine.Kernel, r.Machine.Load)},
		{"server", fmt.Sprintf("%s at %s, %d node(s)", r.Server.Software, r.Server.Bootstrap, r.Server.Nodes)},
		{"load", fmt.Sprintf("%s loop, rate %g/s, concurrency %d, acks %s, idempotent %v, compression %s, keys %s, payload %s, linger %g ms", s.Loop, s.Rate, s.Concurrency, s.Acks, s.Idempotent, s.Compression, s.Keys, s.Payload, s.LingerMs)},
	}
	for _, k := range slices.Sorted(maps.Keys(r.Server.Settings)) {
		facts = append(facts, [2]string{"server: " + k, r.Server.Settings[k]})
	}
	return facts
}

func plots(reports []*Report, curves []curve) []*plot {
	latency := &plot{title: "Latency by percentile", x: axis{label: "percentile", ticks: nines}, y: axis{label: "ms", log: true}}
	rate := &plot{title: "Throughput over time", x: axis{label: "seconds"}, y: axis{label: "records/s"}}
	p99 := &plot{title: "p99 over time", x: axis{label: "seconds"}, y: axis{label: "ms", log: true}}
	memory := &plot{title: "Server memory over time", x: axis{label: "seconds"}, y: axis{label: "MB"}}
	for _, c := range curves {
		var at, fast, slow, rss [][2]float64
		for _, p := range c.res.Percentiles {
			at = append(at, [2]float64{nine(p.Percent, c.res.Latency.Samples), p.Ms})
		}
		for _, t := range c.res.Series {
			fast = append(fast, [2]float64{t.Second, t.RecordsPerSecond})
			if t.P99 > 0 {
				slow = append(slow, [2]float64{t.Second, t.P99})
			}
			if t.ServerRSSMB > 0 {
				rss = append(rss, [2]float64{t.Second, t.ServerRSSMB})
			}
		}
		latency.lines = append(latency.lines, line{c.name, c.colour, at})
		rate.lines = append(rate.lines, line{c.name, c.colour, fast})
		p99.lines = append(p99.lines, line{c.name, c.colour, slow})
		memory.lines = append(memory.lines, line{c.name, c.colour, rss})
	}
	all := []*plot{latency, rate, p99}
	if slices.ContainsFunc(memory.lines, func(l line) bool { return len(l.points) > 0 }) {
		all = append(all, memory)
	}
	return append(all, sweeps(reports, curves)...)
}

// nine spreads percentiles so that each further nine takes the same space. The
// maximum stands where the number of samples puts it.
func nine(percent float64, samples int64) float64 {
	rest := 1 - percent/100
	if rest <= 0 {
		rest = 1 / float64(max(samples, 10))
	}
	return -math.Log10(rest)
}

var nines = []tick{{0, "0"}, {1, "90"}, {2, "99"}, {3, "99.9"}, {4, "99.99"}, {5, "99.999"}, {6, "99.9999"}}

// sweeps shows how throughput and cost depend on what a sweep varies.
func sweeps(reports []*Report, curves []curve) []*plot {
	var out []*plot
	at := 0
	kinds := map[string]*[2]*plot{}
	for _, r := range reports {
		results := r.All()
		mine := curves[at : at+len(results)]
		at += len(results)
		vary, by := variation(results)
		if vary == "" {
			continue
		}
		if kinds[vary] == nil {
			kinds[vary] = &[2]*plot{
				{title: "Throughput by " + vary, x: axis{label: vary, log: true}, y: axis{label: "records/s"}},
				{title: "Server CPU time by " + vary, x: axis{label: vary, log: true}, y: axis{label: "µs per record"}},
			}
			out = append(out, kinds[vary][0], kinds[vary][1])
		}
		var fast, cost [][2]float64
		for _, res := range results {
			fast = append(fast, [2]float64{by(res), res.RecordsPerSecond})
			if res.Server != nil {
				cost = append(cost, [2]float64{by(res), res.Server.CPUPerMillion})
			}
		}
		kinds[vary][0].lines = append(kinds[vary][0].lines, line{r.Title(), mine[0].colour, fast})
		kinds[vary][1].lines = append(kinds[vary][1].lines, line{r.Title(), mine[0].colour, cost})
	}
	return out
}

// variation returns what differs between the results of a sweep.
func variation(results []Result) (string, func(Result) float64) {
	differ := func(by func(Result) float64) bool {
		return slices.ContainsFunc(results, func(r Result) bool { return by(r) != by(results[0]) })
	}
	size := func(r Result) float64 { return float64(r.Bytes) / max(float64(r.Records), 1) }
	switch {
	case len(results) < 2 || slices.ContainsFunc(results, func(r Result) bool { return r.Workload != results[0].Workload }):
	case differ(func(r Result) float64 { return float64(r.Partitions) }):
		return "partitions", func(r Result) float64 { return float64(r.Partitions) }
	case differ(func(r Result) float64 { return float64(r.Clients) }):
		return "clients", func(r Result) float64 { return float64(r.Clients) }
	case slices.ContainsFunc(results, func(r Result) bool { return r.RecordSize != results[0].RecordSize }):
		return "record size", size
	}
	return "", nil
}
