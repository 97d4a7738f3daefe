package main

import (
	"bytes"
	"strings"
	"testing"
)

// TestSlowest: the slowest tests come first, and quick ones are not shown.
func TestSlowest(t *testing.T) {
	const in = `{"Action":"pass","Package":"m/p","Test":"TestA","Elapsed":7}
{"Action":"pass","Package":"m/p","Test":"TestB/part","Elapsed":90}
{"Action":"fail","Package":"m/p","Test":"TestB","Elapsed":91.5}
{"Action":"pass","Package":"m/p","Test":"TestC","Elapsed":0.1}
{"Action":"fail","Package":"m/p","Elapsed":99}
`
	var out bytes.Buffer
	if _, err := sumEvents(&out, nil, strings.NewReader(in)); err != nil {
		t.Fatal(err)
	}
	if want := "\nslowest:\n   1m31.5s m/p TestB\n        7s m/p TestA\n"; !strings.Contains(out.String(), want) {
		t.Errorf("got %s, want %s", out.String(), want)
	}
}

func TestBackgroundTestsAreListedApart(t *testing.T) {
	var out bytes.Buffer
	s := &summary{out: &out}
	for name, inBackground := range map[string]bool{"TestWaits": true, "TestWorks": false} {
		event := `{"Action":"pass","Package":"m/p","Test":"` + name + `","Elapsed":7}`
		if _, err := s.readEvents(strings.NewReader(event), inBackground); err != nil {
			t.Fatal(err)
		}
	}

	out.Reset()
	s.printSlowest()
	const want = "\nslowest in the background, with their waits for a processor:\n        7s m/p TestWaits\n\nslowest:\n        7s m/p TestWorks\n"
	if out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
