package pending

import (
	"errors"
	"slices"
	"testing"
)

func TestProgress(t *testing.T) {
	var p Progress[int]
	want := func(when string, input int, list ...Work) {
		t.Helper()
		if got := p.Report(Map, input); !slices.Equal(got, list) {
			t.Errorf("%s: %+v, want %+v", when, got, list)
		}
	}
	want("before the first attempt", 0, Work{Kind: Map})
	p.Finish(1, nil)
	want("after a success", 1)
	want("with another input", 2, Work{Kind: Map})
	p.Finish(2, errors.New("the disk is full"))
	want("after a failure", 2, Work{Kind: Map, Problem: "the disk is full"})
	p.Finish(2, nil)
	p.Reopen()
	want("after Reopen", 2, Work{Kind: Map})
}
