package main

import "testing"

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
		if err := judge(all); (err == nil) != c.good {
			t.Errorf("%s: %v", name, err)
		}
	}
	if judge(make([]sample, least-1)) == nil {
		t.Error("too few samples are enough")
	}
}

// The live heap of each daemon may grow by 5 % and 4 MiB.
func TestJudgeHeap(t *testing.T) {
	for _, figure := range []int{nodedHeap, masterdHeap} {
		for after, good := range map[float64]bool{108: true, 110: false} {
			all := make([]sample, 40)
			for i := range all {
				all[i][figure] = 100
				if i >= 30 {
					all[i][figure] = after
				}
			}

			if err := judge(all); (err == nil) != good {
				t.Errorf("%s grew from 100 to %v: got %v", figures[figure].name, after, err)
			}
		}
	}
}
