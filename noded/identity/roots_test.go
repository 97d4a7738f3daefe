package identity

import (
	"bytes"
	"testing"
	"time"
)

func TestOnlyOtherRootsAreDecoded(t *testing.T) {
	makeRoot := func() []byte { return newMaster(t, time.Now()).ca.Cert.Raw }
	first, second, third := makeRoot(), makeRoot(), makeRoot()
	held, err := RootsOf([][]byte{first, second})
	if err != nil {
		t.Fatal(err)
	}
	var a trustedCAs
	a.held.Store(held)
	if got, err := a.decodeRoots([][]byte{first, second}); got != held {
		t.Errorf("the trusted roots are decoded again; %v", err)
	}
	for name, ders := range map[string][][]byte{"fewer": {first}, "swapped": {second, first}, "replaced": {first, third}} {
		if got, err := a.decodeRoots(ders); err != nil || bytes.Equal(got.Encode(), held.Encode()) {
			t.Errorf("%s: the trusted roots stay; %v", name, err)
		}
	}
}
