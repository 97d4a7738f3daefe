package main

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"math"
	"slices"
)

// Dimensions of a chart, in pixels.
const (
	width, height           = 640, 340
	left, right, top, below = 60, 170, 40, 45
	labelGap                = 15 // vertical spacing of the legend's entries
)

// style is the CSS that makes a chart readable on both light and dark backgrounds.
const style = `<style>
text { font: 13px sans-serif; fill: #24292f }
.title { font-weight: bold }
.grid { stroke: #8c959f; stroke-opacity: .35 }
.line { fill: none; stroke-width: 2 }
.c0 { stroke: #0969da } .c1 { stroke: #bc4c00 } .c2 { stroke: #1a7f37 } .c3 { stroke: #8250df } .c4 { stroke: #bf3989 } .c5 { stroke: #7d8590 }
@media (prefers-color-scheme: dark) {
text { fill: #e6edf3 }
.c0 { stroke: #58a6ff } .c1 { stroke: #f0883e } .c2 { stroke: #56d364 } .c3 { stroke: #bc8cff } .c4 { stroke: #ff9bce } .c5 { stroke: #8b949e }
}
</style>
`

// colors is the number of colours in style.
const colors = 6

type point struct{ x, y float64 }

type series struct {
	name   string
	points []point
}

// chart is a line chart of values plotted against the number of nodes. Both axes are logarithmic.
type chart struct {
	title, unit string
	lines       []*series
}

// add appends a point to the named line, creating the line if necessary. Points must be added in
// ascending order of nodes.
func (c *chart) add(line string, nodes int, value float64) {
	if value <= 0 {
		return // a logarithmic axis cannot show this value
	}
	i := slices.IndexFunc(c.lines, func(s *series) bool { return s.name == line })
	if i < 0 {
		i, c.lines = len(c.lines), append(c.lines, &series{name: line})
	}
	c.lines[i].points = append(c.lines[i].points, point{float64(nodes), value})
}

// axis maps values to pixels.
type axis struct {
	low, high float64 // range of the values, as base-10 logarithms
	from, to  float64 // pixel positions of low and high
}

func (a axis) at(v float64) float64 {
	return a.from + (a.to-a.from)*(math.Log10(v)-a.low)/(a.high-a.low)
}

// ticks returns the powers of ten on the axis.
func (a axis) ticks() (list []float64) {
	for e := math.Ceil(a.low); e <= a.high; e++ {
		list = append(list, math.Pow(10, e))
	}
	return list
}

func (c *chart) axes() (x, y axis) {
	x = axis{math.Inf(1), math.Inf(-1), left, width - right}
	y = axis{math.Inf(1), math.Inf(-1), height - below, top}
	for _, s := range c.lines {
		for _, p := range s.points {
			x.low, x.high = min(x.low, math.Log10(p.x)), max(x.high, math.Log10(p.x))
			y.low, y.high = min(y.low, math.Floor(math.Log10(p.y))), max(y.high, math.Ceil(math.Log10(p.y)))
		}
	}

	if x.high == x.low {
		x.high++
	}
	if y.high == y.low {
		y.high++
	}
	return x, y
}

func (c *chart) svg() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\" width=\"%d\" height=\"%d\" role=\"img\" aria-label=\"%s\">\n%s",
		width, height, width, height, html.EscapeString(c.title), style)
	write(&b, left, 20, "start", "title", c.title+", in "+c.unit)

	x, y := c.axes()
	for _, v := range y.ticks() {
		fmt.Fprintf(&b, "<path class=\"grid\" d=\"M%d %.1fH%.0f\"/>\n", left, y.at(v), x.to)
		write(&b, left-6, y.at(v)+4, "end", "", fmt.Sprintf("%g", v))
	}

	for _, v := range c.sizes() {
		fmt.Fprintf(&b, "<path class=\"grid\" d=\"M%.1f %dV%.0f\"/>\n", x.at(v), top, y.from)
		write(&b, x.at(v), y.from+18, "middle", "", fmt.Sprintf("%g", v))
	}
	write(&b, (x.from+x.to)/2, height-8, "middle", "", "nodes")

	for i, s := range c.lines {
		fmt.Fprintf(&b, "<path class=\"line c%d\" d=\"", i%colors)
		for j, p := range s.points {
			fmt.Fprintf(&b, "%s%.1f %.1f", map[bool]string{true: "M", false: "L"}[j == 0], x.at(p.x), y.at(p.y))
		}
		b.WriteString("\"/>\n")
	}

	c.legend(&b, x.to+10)
	b.WriteString("</svg>\n")
	return b.Bytes()
}

// legend draws the chart's legend, ordered by the last value of each line, highest first.
func (c *chart) legend(b *bytes.Buffer, x float64) {
	order := make([]int, len(c.lines))
	for i := range order {
		order[i] = i
	}
	end := func(i int) float64 { p := c.lines[i].points; return p[len(p)-1].y }
	slices.SortStableFunc(order, func(i, j int) int { return cmp.Compare(end(j), end(i)) })
	for row, i := range order {
		y := float64(top + 8 + row*(labelGap+4))
		fmt.Fprintf(b, "<path class=\"line c%d\" d=\"M%.0f %.0fh18\"/>\n", i%colors, x, y-4)
		write(b, x+24, y, "start", "", c.lines[i].name)
	}
}

// sizes returns the distinct cluster sizes (the x values) in the chart, in ascending order.
func (c *chart) sizes() (list []float64) {
	for _, s := range c.lines {
		for _, p := range s.points {
			list = append(list, p.x)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func write(b *bytes.Buffer, x, y float64, anchor, class, text string) {
	fmt.Fprintf(b, "<text x=\"%.1f\" y=\"%.1f\" text-anchor=\"%s\" class=\"%s\">%s</text>\n", x, y, anchor, class, html.EscapeString(text))
}
