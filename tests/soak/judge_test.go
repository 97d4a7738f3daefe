package main

import (
	"testing"
	"time"
)

// A figure that stays the same, or that grew only in the first half, is bounded. One that
// grows steadily is not.
func TestJudge(t *testing.T) {
	for name, c := range map[string]struct {
		at   func(i int) float64
		good bool
	}{
		"steady":          {func(int) float64 { return 100 }, true},
		"fills a cache":   {func(i int) float64 { return min(100, float64(10*i)) }, true},
		"a single peak":   {func(i int) float64 { return map[bool]float64{true: 1000, false: 100}[i == 38] }, true},
		"grows for ever":  {func(i int) float64 { return 100 + 5*float64(i) }, false},
		"one sample more": {func(i int) float64 { return 100 + float64(i%2) }, true},
	} {
		var all []sample
		for i := range 40 {
			var s sample
			s[goroutines] = c.at(i)
			all = append(all, s)
		}
		if err := judge(all, fullRun); (err == nil) != c.good {
			t.Errorf("%s: %v", name, err)
		}
	}
	if judge(make([]sample, least-1), fullRun) == nil {
		t.Error("too few samples are enough")
	}
}

// Only masterd's memory gets a wider margin, and only in a short run.
func TestJudgeShortRun(t *testing.T) {
	for _, c := range []struct {
		figure   int
		growth   float64
		duration time.Duration
		good     bool
	}{
		{masterdMemory, 1.1, 10 * time.Minute, true},
		{masterdMemory, 1.3, 10 * time.Minute, false},
		{masterdMemory, 1.1, fullRun, false},
		{nodedMemory, 1.1, 10 * time.Minute, false},
	} {
		all := make([]sample, 40)
		for i := range all {
			all[i][c.figure] = 500
			if i >= 30 {
				all[i][c.figure] *= c.growth
			}
		}
		if err := judge(all, c.duration); (err == nil) != c.good {
			t.Errorf("%s grew %v times in %v: got %v", figures[c.figure].name, c.growth, c.duration, err)
		}
	}
}
