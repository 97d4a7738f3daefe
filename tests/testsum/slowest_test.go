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
