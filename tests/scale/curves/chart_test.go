package main

import (
	"encoding/xml"
	"io"
	"strings"
	"testing"
)

// A picture is well-formed XML with one line for each series, whatever its names contain.
func TestChart(t *testing.T) {
	c := &chart{title: "a < b", unit: "s"}
	for _, n := range []int{100, 1000, 4000} {
		c.add("push & pull", n, float64(n)/1000)
		c.add("nothing", n, 0)
	}
	text := string(c.svg())
	if n := strings.Count(text, `class="line`); n != 2 { // and its sample beside the name
		t.Errorf("%d lines, want 2", n)
	}
	d := xml.NewDecoder(strings.NewReader(text))
	for {
		if _, err := d.Token(); err == io.EOF {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}
