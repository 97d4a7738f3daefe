package main

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// target is the highest acceptable median of a figure.
type target float64

const noTarget target = 0

func (t target) verdict(median float64) string {
	if t == noTarget {
		return ""
	}
	word := "MISSED"
	if median <= float64(t) {
		word = "met"
	}
	return fmt.Sprintf("<= %s, %s", number(float64(t)), word)
}

// The output is a simple table of reStructuredText.
const line = "%-9s  %-66s  %-32s  %3s  %5s  %s"

// measuring is the part whose figures this process prints.
var measuring string

func printRow(part, figure, value, count, load, verdict string) {
	fmt.Println(strings.TrimSpace(fmt.Sprintf(line, part, figure, value, count, load, verdict)))
}

func printBorder() {
	rule := func(width int) string { return strings.Repeat("=", width) }
	printRow(rule(9), rule(66), rule(32), rule(3), rule(5), rule(16))
}

func printHeader() {
	printBorder()
	printRow("part", "figure", "median (min to max)", "n", "load", "target")
	printBorder()
}

// show prints a figure that has no target.
func show(name, unit string, values []float64) { showWithTarget(name, unit, values, noTarget) }

// showWithTarget prints a figure, and whether its median meets the target.
func showWithTarget(name, unit string, values []float64, t target) {
	if len(values) == 0 {
		printRow(measuring, name, "not measured", "0", load(), "")
		return
	}
	slices.Sort(values)
	m := median(values)
	text := strings.TrimSpace(number(m) + " " + unit)
	if len(values) > 1 {
		text += fmt.Sprintf(" (%s to %s)", number(values[0]), number(values[len(values)-1]))
	}
	printRow(measuring, name, text, fmt.Sprint(len(values)), load(), t.verdict(m))
}

// median returns the median of sorted values.
func median(v []float64) float64 {
	mid := len(v) / 2
	if len(v)%2 == 1 {
		return v[mid]
	}
	return (v[mid-1] + v[mid]) / 2
}

// number rounds to three digits, or to a whole number.
func number(v float64) string {
	if math.Abs(v) >= 100 {
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.3g", v)
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// machine describes the machine on which the figures were measured.
func machine() string {
	var u unix.Utsname
	kernel := "unknown"
	if unix.Uname(&u) == nil {
		kernel = unix.ByteSliceToString(u.Release[:])
	}
	return fmt.Sprintf("%s; %d processors, %s of memory; Linux %s; %s",
		fact("/proc/cpuinfo", "model name"), runtime.NumCPU(), memoryText(), kernel, runtime.Version())
}

// fact returns the first value with this name in a file of /proc.
func fact(path, name string) string {
	f, err := os.Open(path)
	if err != nil {
		return "unknown"
	}
	defer f.Close()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		if key, value, ok := strings.Cut(lines.Text(), ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return "unknown"
}

func memoryText() string {
	var kib int64
	if _, err := fmt.Sscanf(fact("/proc/meminfo", "MemTotal"), "%d kB", &kib); err != nil {
		return "an unknown amount"
	}
	return fmt.Sprintf("%.1f GiB", float64(kib)/(1<<20))
}

func load() string {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "unknown"
	}
	one, _, _ := strings.Cut(string(b), " ")
	return one
}
