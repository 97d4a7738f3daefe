package main

import (
	"maps"
	"testing"
)

func TestSharesAtRest(t *testing.T) {
	parse := func(texts ...string) (all []usage) {
		for _, text := range texts {
			u, err := parseUsage(text)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, u)
		}
		return all
	}
	before := parse("1000\nganeti-mond 5\nganeti-mond 5\nnoded 7\n", "1100\nganeti-mond 1\n")
	after := parse("1100\nganeti-mond 6\nganeti-mond 7\nnoded 15\n", "1300\nganeti-mond 3\n")
	want := byDaemon{"ganeti-mond": 2, "noded": 4}
	if got, err := computeShares(before, after); err != nil || !maps.Equal(got, want) {
		t.Errorf("the shares are %v (%v), want %v", got, err, want)
	}
	if _, err := computeShares(after, before); err == nil {
		t.Error("a daemon that started anew is not noticed")
	}
}
