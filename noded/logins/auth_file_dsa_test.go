package logins

import (
	"os"
	"testing"
)

func TestLoginWithDSAIsRecognized(t *testing.T) {
	const want = "SHA256:BiyArcQO8aZuarVPWXQZvR6R4AB08ldGmjpykRzXvnY"
	for name, certified := range map[string]int{"dsa.pub": 0, "dsa-cert.pub": 1} {
		line, err := os.ReadFile("../../internal/input/pubkeys/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		var a authFile
		if !a.parseText("publickey "+string(line)) || a.keys[0].Fingerprint() != want || len(a.certified) != certified {
			t.Errorf("%s: got %+v, want the key %s and %d certificates", name, a, want, certified)
		}
	}
}
