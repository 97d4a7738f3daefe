package release

import (
	"os"
	"testing"

	"rolekey/tools/ganeti"
)

// Older clusters have a DSA host key in their configuration.
func TestDSAHostKeyIsRestored(t *testing.T) {
	for name, want := range map[string]int{"dsa.pub": 1, "dsa-cert.pub": 0} {
		line, err := os.ReadFile("../../../internal/input/pubkeys/testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		plan, err := planKeys(ganeti.Config{Name: "cluster", HostKeys: []string{string(line)}}, nil, nil)
		if len(plan.knownHosts) != want {
			t.Errorf("%s: got %q, %v; want %d lines", name, plan.knownHosts, err, want)
		}
	}
}
