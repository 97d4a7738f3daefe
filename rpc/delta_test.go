package rpc_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/rpc"
)

func TestSmallChangeMakesSmallDelta(t *testing.T) {
	var objects []string
	for i := range 1000 {
		objects = append(objects, fmt.Sprintf(`{"name":"person%d","scope":%d}`, i, i%7))
	}
	base := []byte(strings.Join(objects, ","))
	next := []byte(strings.Join(slices.Replace(objects, 500, 502, `{"name":"other"}`), ","))
	d := rpc.MakeDelta(base, next)
	if got, err := rpc.ApplyDelta(base, d, len(next)); err != nil || !bytes.Equal(got, next) || len(d) > 50 {
		t.Errorf("a delta of %d bytes gives %d bytes of %d: %v", len(d), len(got), len(next), err)
	}
	if _, err := rpc.ApplyDelta(base, d, len(next)-1); err == nil {
		t.Error("a result above the limit is accepted")
	}
}

func TestInvalidDeltas(t *testing.T) {
	huge := "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"
	for _, d := range []string{"\x80", "\x04a", "\x03", "\x03\x04", "\x0b\x00", huge + "\x01", "\x03" + huge, "\xff" + huge} {
		if got, err := rpc.ApplyDelta([]byte("base"), []byte(d), 100); err == nil {
			t.Errorf("%q gives %q", d, got)
		}
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add([]byte(`{"a":"one"},{"b":"second"},{"c":"third"}`), []byte(`{"a":"two"},{"c":"third"},{"b":"second"}]`))
	f.Add([]byte{}, []byte("}}"))
	f.Add([]byte("base}"), []byte{3, 0})
	f.Fuzz(func(t *testing.T, base, next []byte) {
		if got, err := rpc.ApplyDelta(base, rpc.MakeDelta(base, next), len(next)); err != nil || !bytes.Equal(got, next) {
			t.Errorf("got %q, %v", got, err)
		}
		if got, _ := rpc.ApplyDelta(base, next, 64); len(got) > 64 {
			t.Errorf("arbitrary bytes give a result of %d bytes", len(got))
		}
	})
}
