package report

import (
	"fmt"
	"math"
	"slices"

	"chronik/protocol/text"
)

// The size of a plot and of the margins for its labels, in pixels.
const (
	plotWidth, plotHeight = 620, 300
	marginLeft            = 64
	marginRight           = 16
	marginTop             = 12
	marginBottom          = 44
)

// decadesMax is the longest logarithmic axis; smaller values stand at its start.
const decadesMax = 1e9

// colours is a palette that is safe for colour-blind readers (Okabe and Ito).
var colours = []string{"#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#8a6d3b", "#666666"}

func colour(i int) string { return colours[i%len(colours)] }

// line is one series of a plot.
type line struct {
	name   string
	colour string
	points [][2]float64
}

// axis maps values to a part of the plot.
type axis struct {
	label string
	log   bool
	ticks []tick // empty: chosen by the values
	from  float64
	to    float64
}

type tick struct {
	at    float64
	label string
}

type plot struct {
	title string
	x, y  axis
	lines []line
}

// fit makes the axes span the values. Those of a logarithmic axis that are not
// above 0 do not count.
func (p *plot) fit() {
	for d, a := range []*axis{&p.x, &p.y} {
		low, high := math.Inf(1), math.Inf(-1)
		for _, l := range p.lines {
			for _, pt := range l.points {
				if v := pt[d]; !a.log || v > 0 {
					low, high = min(low, v), max(high, v)
				}
			}
		}
		if a.log {
			low = max(low, high/decadesMax)
		}
		switch {
		case low > high: // nothing to show
			low, high = 1, 10
		case a.log && low == high:
			low, high = low/2, high*2
		case !a.log:
			low = min(low, 0)
			if high == low {
				high = low + 1
			}
		}
		a.from, a.to = low, high
		if len(a.ticks) == 0 {
			a.ticks = a.choose()
		}
		a.ticks = slices.DeleteFunc(slices.Clone(a.ticks), func(t tick) bool { return t.at < a.from*(1-1e-9) || t.at > a.to*(1+1e-9) })
	}
}

// choose returns round values within the axis.
func (a *axis) choose() []tick {
	var ticks []tick
	add := func(v float64) { ticks = append(ticks, tick{v, short(v)}) }
	if a.log {
		for e := math.Floor(math.Log10(a.from)); e <= math.Ceil(math.Log10(a.to)); e++ {
			add(math.Pow(10, e))
			if a.to/a.from < 2e3 {
				add(2 * math.Pow(10, e))
				add(5 * math.Pow(10, e))
			}
		}
		return ticks
	}
	raw := (a.to - a.from) / 5
	step := math.Pow(10, math.Floor(math.Log10(raw)))
	for _, m := range []float64{1, 2, 5, 10} {
		if step*m >= raw {
			step *= m
			break
		}
	}
	for v := math.Ceil(a.from/step) * step; v <= a.to*(1+1e-9); v += step {
		add(v)
	}
	return ticks
}

// share returns where on the axis a value lies, from 0 to 1.
func (a *axis) share(v float64) float64 {
	if a.log {
		return (math.Log(max(v, a.from)) - math.Log(a.from)) / (math.Log(a.to) - math.Log(a.from))
	}
	return (v - a.from) / (a.to - a.from)
}

// short prints a number for an axis.
func short(v float64) string {
	switch {
	case v >= 1e6:
		return fmt.Sprintf("%gM", round(v/1e6))
	case v >= 1e4:
		return fmt.Sprintf("%gk", round(v/1e3))
	}
	return fmt.Sprintf("%g", round(v))
}

func round(v float64) float64 { return math.Round(v*1e4) / 1e4 }

// svg draws the plot.
func (p *plot) svg() string {
	p.fit()
	x := func(v float64) float64 { return marginLeft + p.x.share(v)*(plotWidth-marginLeft-marginRight) }
	y := func(v float64) float64 {
		return plotHeight - marginBottom - p.y.share(v)*(plotHeight-marginTop-marginBottom)
	}
	var b text.Markup
	b.Add(`<svg viewBox="0 0 %d %d" role="img" aria-label="%s">`, plotWidth, plotHeight, p.title)
	for _, t := range p.y.ticks {
		b.Add(`<line class="grid" x1="%d" x2="%d" y1="%.1f" y2="%.1f"/><text class="y" x="%d" y="%.1f">%s</text>`,
			marginLeft, plotWidth-marginRight, y(t.at), y(t.at), marginLeft-6, y(t.at)+4, t.label)
	}
	for _, t := range p.x.ticks {
		b.Add(`<line class="grid" x1="%.1f" x2="%.1f" y1="%d" y2="%d"/><text class="x" x="%.1f" y="%d">%s</text>`,
			x(t.at), x(t.at), marginTop, plotHeight-marginBottom, x(t.at), plotHeight-marginBottom+16, t.label)
	}
	b.Add(`<text class="x" x="%d" y="%d">%s</text>`, (plotWidth+marginLeft)/2, plotHeight-8, p.x.label)
	b.Add(`<text class="x" transform="translate(14 %d) rotate(-90)">%s</text>`, plotHeight/2-marginBottom/2, p.y.label)
	for _, l := range p.lines {
		b.Add(`<polyline stroke="%s" points="`, l.colour)
		for _, pt := range l.points {
			b.Add("%.1f,%.1f ", x(pt[0]), y(pt[1]))
		}
		b.WriteString(`"/>`)
		for _, pt := range l.points {
			b.Add(`<circle cx="%.1f" cy="%.1f" r="2.5" fill="%s"><title>%s: %s, %s</title></circle>`,
				x(pt[0]), y(pt[1]), l.colour, l.name, short(pt[0]), short(pt[1]))
		}
	}
	b.WriteString("</svg>")
	return b.String()
}
