package verify

import (
	"slices"
	"strings"
	"testing"

	"rolekey/rpc"
)

// TestStrayHostLinesAreANotice: the lines may be another cluster's, so they are named but are no fault.
func TestStrayHostLinesAreANotice(t *testing.T) {
	f := newField(t)
	tellOf(2, func(facts *rpc.NodeFacts) { facts.StrayHosts = "known_hosts has other lines" })(f)

	const want = "NOTICE: node node2.lab.test trusts host keys of unknown nodes: known_hosts has other lines."
	ok, bad := f.run()
	if !ok || len(bad) > 0 || !slices.ContainsFunc(f.lines, func(line string) bool { return strings.HasSuffix(line, want) }) {
		t.Errorf("got %t and\n%s\nwant success and %q", ok, strings.Join(f.lines, "\n"), want)
	}
}
