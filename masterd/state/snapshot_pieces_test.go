package state

import (
	"bytes"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestPiecesEqualTheCanonicalEncoding(t *testing.T) {
	for _, values := range [][][]byte{nil, {}, {nil}, {{}}, {{0xfb, 0xff}}, {{1}, nil, {}, []byte(`"values":[null]`)}} {
		for _, more := range [][][]byte{nil, {nil, {7}}} {
			w := snapshotWire{Format: Format, State: New(), Grants: grantSecrets{Keys: more, Values: values}, Salts: more}
			want, err := marshal(w)
			if err != nil || !w.hasEncoding(want) {
				t.Errorf("the pieces differ from %s (error %v)", want, err)
			}
		}
	}
}

func TestOnlyCanonicalSecretsAreDecoded(t *testing.T) {
	b, err := marshal(snapshotWire{Format: Format, Grants: grantSecrets{Values: [][]byte{{0}, {1}}}})
	if err != nil {
		t.Fatal(err)
	}
	good := string(b)
	if err := new(snapshotWire).decodeCanonical(b); err != nil {
		t.Fatal(err)
	}

	for name, text := range map[string]string{
		"unused bits":    strings.Replace(good, "AQ==", "AR==", 1),
		"escape":         strings.Replace(good, "AQ==", `\u0041Q==`, 1),
		"list of bytes":  strings.Replace(good, `"AQ=="`, "[1]", 1),
		"space":          strings.Replace(good, `,"AQ`, `, "AQ`, 1),
		"unknown member": strings.Replace(good, `]}`, `],"x":1}`, 1),
		"member twice":   strings.Replace(good, `"values"`, `"values":[],"values"`, 1),
		"trailing space": good + " ",
		"cut off":        good[:len(good)-1],
	} {
		if err := new(snapshotWire).decodeCanonical([]byte(text)); err == nil {
			t.Errorf("%s: %s is accepted", name, text)
		}
	}
}

func TestDecodingKeepsNoCopyOfTheSecrets(t *testing.T) {
	values := slices.Repeat([][]byte{bytes.Repeat([]byte{1}, 64<<10)}, 64)
	b, err := marshal(snapshotWire{Format: Format, Grants: grantSecrets{Values: values}})
	if err != nil {
		t.Fatal(err)
	}

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = decodeSnapshotWire(append([]byte{snapshotFormat6}, b...))
	runtime.ReadMemStats(&after)

	// One copy is the argument, and the decoded secrets take less than another.
	if got, limit := after.TotalAlloc-before.TotalAlloc, uint64(len(b))*5/2; err != nil || got > limit {
		t.Errorf("decoding %d bytes allocates %d, want at most %d (error %v)", len(b), got, limit, err)
	}
}
