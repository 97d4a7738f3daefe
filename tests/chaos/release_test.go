package chaos

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/chaos/judge"
	"rolekey/tests/upgrade"
)

// releaseSite is a cluster with the programs of a release that has no list of remaining access.
type releaseSite struct{ *machineSite }

// CollectClaims implements Release. It is generous: a holder counts as listed on a node, with all
// credentials and for ever, if any command about the holder named the node as unreachable, or if a
// finding of verify names both.
func (s releaseSite) CollectClaims(_ context.Context, master Node, h *judge.History) (entries []judge.Entry, err error) {
	findings, err := s.runVerify(master)
	for _, op := range h.Ops {
		holder := strings.Replace(op.Key, "role/", "node/", 1)
		_, name, _ := strings.Cut(holder, "/")
		entries = append(entries, convertLate(holder, op.Late)...)
		for _, n := range s.nodes {
			if slices.ContainsFunc(findings, func(f string) bool { return strings.Contains(f, name) && strings.Contains(f, n.Short()) }) {
				entries = append(entries, judge.Entry{Holder: holder, Node: n.Short(), Reason: "verify"})
			}
		}
	}
	return entries, err
}

// runVerify returns the errors and warnings of gnt-cluster verify.
func (s releaseSite) runVerify(master Node) (findings []string, err error) {
	r, err := s.RunCommand(master, "gnt-cluster", "verify", "--json")
	if err != nil {
		return nil, err
	}
	var out struct{ Errors, Warnings []struct{ Name, Text string } }
	if err := json.Unmarshal([]byte(r.Stdout), &out); err != nil {
		return nil, fmt.Errorf("verify: %w: %s", err, r.Stderr)
	}
	for _, f := range slices.Concat(out.Errors, out.Warnings) {
		findings = append(findings, f.Name+" "+f.Text)
	}
	return findings, nil
}

// TestReleaseIsCaught tests the judge and the probes: with the programs of the release in
// ROLEKEY_CHAOS_RELEASE, each known fault must break a rule about remaining access.
func TestReleaseIsCaught(t *testing.T) {
	version := os.Getenv("ROLEKEY_CHAOS_RELEASE")
	if version == "" {
		t.Skip("make chaos-release runs it")
	}
	top, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	bin := upgrade.Programs(t, top, version)
	for _, known := range knownFaults {
		t.Run(known.name, func(t *testing.T) {
			r, err := Play(t.Context(), newScriptPlan(1), Script{Events: known.events}, releaseSite{startMachineSite(t, bin)})
			if err != nil || !printVerdict(known, judge.Check(r.History())) {
				t.Errorf("want a broken rule by the way %q; error of the script: %v", known.way, err)
				printRecord(t, r)
			}
		})
	}
}

// printVerdict prints the broken rules about remaining access, and reports whether the known fault is
// among them. What the release reported correctly must break no rule.
func printVerdict(known knownFault, faults []judge.Fault) (right bool) {
	caught := false
	for _, f := range faults {
		if f.Rule == judge.RuleListed || f.Rule == judge.RuleComplete {
			fmt.Printf("%s: %s: %s (%s)\n", known.name, f.Rule, f.Text, strings.TrimSuffix(f.Extract[0], ":"))
			caught = caught || strings.Contains(f.Text, "of person/bob by "+known.way)
		}
	}
	if known.way == "" {
		return len(faults) == 0
	}
	return caught
}
