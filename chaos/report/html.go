package report

import (
	"cmp"
	_ "embed"
	"fmt"
	"html"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"chronik/protocol/text"
)

//go:embed page.html
var pageText string

// violationsOnPage bounds the violations that the page shows.
const violationsOnPage = 100

// HTML writes a page that needs nothing but itself: no script, no network. It is
// made without a template package: those keep the linker from leaving out what the
// program does not use.
func (r *Report) HTML(w io.Writer) error {
	verdict, tone := "passed", "ok"
	if !r.Passed {
		verdict, tone = "failed", "bad"
	}
	faults := 0
	for _, n := range r.Happened() {
		faults += n
	}
	c := newCharts(r)
	markup := []string{ // made below, or harmless
		"verdict", verdict, "tone", tone, "fault-chart", c.faults(), "rate-chart", c.rates(), "latency-chart", c.latencies(),
		"leader-chart", c.leaders(), "violations", r.violationRows(), "brokers", r.brokerKeys(), "events", r.eventRows(), "errors", r.errorRows(),
		"seed", strconv.FormatUint(r.Seed, 10), "acked", thousands(r.Counts.Acked), "read", thousands(r.Read), "reads", strconv.Itoa(r.Reads),
		"violation-count", strconv.Itoa(len(r.Violations)), "fault-count", strconv.Itoa(faults), "failed", thousands(r.Counts.Failed),
		"maybe", strconv.Itoa(r.Maybe), "commits", thousands(r.Counts.Commits), "nodes", strconv.Itoa(r.Scenario.Nodes),
		"longest", length(r.Gaps.Longest), "median", length(r.Gaps.Median), "p99", length(r.Gaps.P99), "recovered", length(r.Recovered),
		"took", length(r.Took), "began", r.Began.Format("2006-01-02 15:04:05 MST"),
		"name", html.EscapeString(r.Scenario.Name), "breaks", html.EscapeString(r.Scenario.Breaks),
		"where", html.EscapeString(r.Gaps.Where), "command", html.EscapeString(r.Command),
	}
	for i := 0; i < len(markup); i += 2 {
		markup[i] = "{{" + markup[i] + "}}"
	}
	_, err := strings.NewReplacer(markup...).WriteString(w, pageText)
	return err
}

func (r *Report) violationRows() string {
	if len(r.Violations) == 0 {
		return ""
	}
	var b text.Markup
	b.WriteString(`<div class="card"><h2>Violations</h2><table class="bad">`)
	for _, v := range r.Violations[:min(len(r.Violations), violationsOnPage)] {
		at := ""
		if v.Partition.Topic != "" {
			at = fmt.Sprintf("%v @ %d", v.Partition, v.Offset)
		}
		b.Add(`<tr><td>%s</td><td class="n">%s</td><td>%s</td></tr>`, string(v.Kind), at, v.Detail)
	}
	b.WriteString("</table>")
	if more := len(r.Violations) - violationsOnPage; more > 0 {
		b.Add(`<p class="mute">and %d more, see report.json</p>`, more)
	}
	return b.String() + "</div>"
}

func (r *Report) brokerKeys() string {
	var b text.Markup
	for i, id := range r.Nodes {
		b.Add(`<span><i style="background:var(%s)"></i>node %d</span>`, nodeColor(i), id)
	}
	return b.String()
}

func (r *Report) eventRows() string {
	var b text.Markup
	for _, e := range r.Events {
		row, why, strikes := "<tr>", "", ""
		if e.Skipped != "" {
			row, why = `<tr class="mute">`, "skipped: "+e.Skipped
		}
		if e.Strikes > 0 {
			strikes = thousands(int(e.Strikes))
		}
		b.WriteString(row)
		b.Add(`<td class="n">%d</td><td>%s`, e.ID, e.Fault)
		if e.Target != "" {
			b.Add(" <code>%s</code>", e.Target)
		}
		b.Add(`</td><td class="n">%s</td><td class="n">%.1f s</td><td class="n">%.1f s</td><td class="n">%s</td><td class="mute">%s</td></tr>`+"\n",
			nodeList(e.NodeIDs), e.Began, e.Ended, strikes, why)
	}
	return b.String()
}

func nodeList(nodes []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes), "[]"), " ", ", ")
}

func (r *Report) errorRows() string {
	texts := slices.SortedFunc(maps.Keys(r.Refused), func(a, b string) int {
		return cmp.Or(cmp.Compare(r.Refused[b], r.Refused[a]), strings.Compare(a, b))
	})
	var b text.Markup
	for _, said := range texts {
		b.Add(`<tr><td colspan="2">%s</td><td class="n">%d times</td></tr>`, said, r.Refused[said])
	}
	return b.String()
}

func nodeColor(i int) string { return "--n" + strconv.Itoa(i%9) }

// length returns a time in seconds with three digits.
func length(s float64) string {
	d := seconds(s)
	switch {
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return fmt.Sprintf("%.1f s", d.Seconds())
	}
	return fmt.Sprintf("%d ms", d.Milliseconds())
}

// thousands writes a number with blanks between groups of three digits.
func thousands(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "\u202f" + s[i:]
	}
	return s
}

// Sizes of a chart, in units of its viewBox.
const (
	chartWidth  = 1000.0
	chartLeft   = 46.0
	chartHeight = 150.0
	laneHeight  = 22.0
)

// charts draws over one axis of time.
type charts struct {
	r   *Report
	end float64 // seconds
}

func newCharts(r *Report) *charts {
	end := 1.0
	for _, s := range r.Slots {
		end = max(end, s.At+SlotLength.Seconds())
	}
	return &charts{r, end}
}

func (c *charts) x(at float64) float64 {
	return chartLeft + (chartWidth-chartLeft)*min(max(at, 0), c.end)/c.end
}

// svg wraps a drawing of some height with the axis of time, and the faults behind
// it.
func (c *charts) svg(height float64, label string, draw func(b *text.Markup)) string {
	var b text.Markup
	b.Add(`<svg viewBox="0 0 %g %g" role="img" aria-label="%s">`, chartWidth, height+20, label)
	for _, e := range c.r.Events {
		if e.Skipped == "" {
			b.Add(`<rect x="%.1f" y="0" width="%.1f" height="%g" fill="var(--fault)" opacity=".09"/>`, c.x(e.Began), max(1, c.x(e.Ended)-c.x(e.Began)), height)
		}
	}
	step := niceStep(c.end / 10)
	for at := 0.0; at <= c.end; at += step {
		b.Add(`<line x1="%.1f" x2="%.1f" y1="0" y2="%g" stroke="var(--grid)"/><text x="%.1f" y="%g" text-anchor="middle">%gs</text>`,
			c.x(at), c.x(at), height, c.x(at), height+15, at)
	}
	draw(&b)
	if c.r.Healed > 0 {
		b.Add(`<line x1="%.1f" x2="%.1f" y1="0" y2="%g" stroke="var(--ok)" stroke-dasharray="3 3"><title>healed</title></line>`, c.x(c.r.Healed), c.x(c.r.Healed), height)
	}
	b.WriteString("</svg>")
	return b.String()
}

// niceStep returns 1, 2 or 5 times a power of ten, at least v.
func niceStep(v float64) float64 {
	if v <= 0 {
		return 1
	}
	p := math.Pow(10, math.Floor(math.Log10(v)))
	for _, f := range []float64{1, 2, 5, 10} {
		if f*p >= v {
			return f * p
		}
	}
	return 10 * p
}

// scale draws the lines of a vertical axis and returns the height of a value.
func scale(b *text.Markup, top float64) func(float64) float64 {
	step := niceStep(max(top, 1) / 4)
	top = step * math.Ceil(max(top, 1)/step)
	y := func(v float64) float64 { return chartHeight * (1 - min(max(v, 0), top)/top) }
	for v := 0.0; v <= top; v += step {
		b.Add(`<line x1="%g" x2="%g" y1="%.1f" y2="%.1f" stroke="var(--line)"/><text x="%g" y="%.1f" text-anchor="end">%s</text>`,
			chartLeft, chartWidth, y(v), y(v), chartLeft-6, y(v)+4, axisNumber(v))
	}
	return y
}

func axisNumber(v float64) string {
	if v >= 1000 {
		return strconv.FormatFloat(v/1000, 'g', 3, 64) + "k"
	}
	return strconv.FormatFloat(v, 'g', 3, 64)
}

// line draws a line through the slots, with a gap where there is no value (NaN);
// filled to the ground if fill is set. The last slot is not over and left out.
func (c *charts) line(b *text.Markup, color string, fill bool, y func(float64) float64, value func(*Slot) float64) {
	half := SlotLength.Seconds() / 2
	var points []string
	from, to := 0.0, 0.0
	end := func() {
		if len(points) > 0 {
			if fill {
				b.Add(`<polygon points="%.1f,%g %s %.1f,%g" fill="%s" opacity=".16"/>`, from, chartHeight, strings.Join(points, " "), to, chartHeight, color)
			}
			b.Add(`<polyline points="%s" fill="none" stroke="%s" stroke-width="1.6" stroke-linejoin="round" stroke-linecap="round"/>`, strings.Join(points, " "), color)
		}
		points = nil
	}
	for i := range max(len(c.r.Slots)-1, 0) {
		s := &c.r.Slots[i]
		v := value(s)
		if math.IsNaN(v) {
			end()
			continue
		}
		to = c.x(s.At + half)
		if points == nil {
			from = to
		}
		points = append(points, fmt.Sprintf("%.1f,%.1f", to, y(v)))
	}
	end()
}

func (c *charts) top(values ...func(*Slot) float64) float64 {
	top := 0.0
	for i := range c.r.Slots {
		for _, v := range values {
			if n := v(&c.r.Slots[i]); !math.IsNaN(n) {
				top = max(top, n)
			}
		}
	}
	return top
}

func (c *charts) rates() string {
	per := 1 / SlotLength.Seconds()
	acked := func(s *Slot) float64 { return per * float64(s.Acked) }
	delivered := func(s *Slot) float64 { return per * float64(s.Delivered) }
	failed := func(s *Slot) float64 { return per * float64(s.Failed) }
	return c.svg(chartHeight, "records per second over time", func(b *text.Markup) {
		y := scale(b, c.top(acked, failed)) // consumers that catch up may go over it
		c.line(b, "var(--delivered)", false, y, delivered)
		c.line(b, "var(--acked)", true, y, acked)
		c.line(b, "var(--failed)", false, y, failed)
	})
}

// latencies are drawn on a logarithmic axis: a fault makes them a thousand times
// longer.
func (c *charts) latencies() string {
	known := func(s *Slot, v float64) float64 {
		if s.Acked == 0 {
			return math.NaN()
		}
		return v
	}
	p50 := func(s *Slot) float64 { return known(s, s.P50) }
	p99 := func(s *Slot) float64 { return known(s, s.P99) }
	return c.svg(chartHeight, "milliseconds to acknowledge over time", func(b *text.Markup) {
		decades := max(1, math.Ceil(math.Log10(max(c.top(p99), 10))))
		y := func(ms float64) float64 {
			return chartHeight * (1 - max(0, math.Log10(max(ms, 0.1))+1)/(decades+1))
		}
		for d := -1.0; d <= decades; d++ {
			v := math.Pow(10, d)
			b.Add(`<line x1="%g" x2="%g" y1="%.1f" y2="%.1f" stroke="var(--line)"/><text x="%g" y="%.1f" text-anchor="end">%s</text>`,
				chartLeft, chartWidth, y(v), y(v), chartLeft-6, y(v)+4, axisNumber(v))
		}
		c.line(b, "var(--p99)", false, y, p99)
		c.line(b, "var(--p50)", false, y, p50)
	})
}

// leaders draws how many partitions each node led, stacked.
func (c *charts) leaders() string {
	const height = 70.0
	return c.svg(height, "leaders over time", func(b *text.Markup) {
		for i, l := range c.r.Leads {
			to := c.end
			if i+1 < len(c.r.Leads) {
				to = c.r.Leads[i+1].At
			}
			all := l.None
			for _, n := range l.By {
				all += n
			}
			if all == 0 {
				continue
			}
			y := 0.0
			bar := func(n int, color, title string) {
				if n == 0 {
					return
				}
				h := height * float64(n) / float64(all)
				b.Add(`<rect x="%.1f" y="%.1f" width="%.2f" height="%.1f" fill="var(%s)" shape-rendering="crispEdges"><title>%s: %d</title></rect>`,
					c.x(l.At), y, c.x(to)-c.x(l.At)+0.3, h, color, title, n)
				y += h
			}
			for node, id := range c.r.Nodes {
				bar(l.By[id], nodeColor(node), fmt.Sprintf("node %d", id))
			}
			bar(l.None, "--line", "no leader known")
		}
	})
}

// faults draws a lane for each kind of fault.
func (c *charts) faults() string {
	lanes := slices.Sorted(maps.Keys(c.r.Happened()))
	height := laneHeight * float64(max(len(lanes), 1))
	return c.svg(height, "faults over time", func(b *text.Markup) {
		if len(lanes) == 0 {
			b.Add(`<text x="%g" y="15">none</text>`, chartLeft)
		}
		for _, e := range c.r.Events {
			name := strings.TrimSpace(e.Fault + " " + e.Target)
			lane := slices.Index(lanes, name)
			if e.Skipped != "" || lane < 0 {
				continue
			}
			y := laneHeight * float64(lane)
			node := 0
			if len(e.Nodes) == 1 {
				node = e.Nodes[0]
			}
			color := nodeColor(node)
			if len(e.Nodes) != 1 {
				color = "--fault"
			}
			b.Add(`<rect x="%.1f" y="%.1f" width="%.1f" height="%g" rx="4" fill="var(%s)" opacity=".85"><title>%d: %s on node %s, %.1f s to %.1f s</title></rect>`,
				c.x(e.Began), y+3, max(3, c.x(e.Ended)-c.x(e.Began)), laneHeight-6, color, e.ID, name, nodeList(e.NodeIDs), e.Began, e.Ended)
		}
		for i, name := range lanes {
			b.Add(`<text x="%g" y="%g" style="fill:var(--ink);paint-order:stroke;stroke:var(--card);stroke-width:3px">%s</text>`,
				chartLeft+4, laneHeight*float64(i)+15, name)
		}
	})
}
