package cli

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/candmap"
)

func TestVersionNamesNewestMapFormat(t *testing.T) {
	newest := 1
	for candmap.IsMapType(fmt.Sprintf("application/vnd.rolekey.map.v%d+json", newest+1)) {
		newest++
	}
	if got := newMachine(t).want(Cluster, "version"); !strings.Contains(got, fmt.Sprintf("Candidate map format: v%d\n", newest)) {
		t.Errorf("want format v%d in:\n%s", newest, got)
	}
}

func TestVersion(t *testing.T) {
	m := newMachine(t)
	var v map[string]any
	m.wantJSON(&v, Cluster, "version", "--json")
	if out := m.want(Cluster, "version"); v["software"] == "" || !strings.Contains(out, "Software version: ") {
		t.Errorf("%v %s", v, out)
	}
}
