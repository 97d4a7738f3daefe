package access

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

var lastingChecks = []fault.Unchecked{
	{Kind: fault.UncheckedDirectory, Subject: "sss", Lasting: fault.SiteDirectoryService},
	{Kind: fault.UncheckedSSHD, Subject: "[::]:22", Lasting: fault.SiteRefusesProbe},
	{Kind: fault.UncheckedHome, Subject: "git", Lasting: fault.SiteCertAuthority},
	{Kind: fault.UncheckedProcesses, Lasting: fault.SiteNoSystemd},
}

func TestOnlyMarkedGapsAreLasting(t *testing.T) {
	for name, edit := range map[string]func(*rpc.AccessReport){
		"alone":                func(*rpc.AccessReport) {},
		"without a mark":       func(r *rpc.AccessReport) { r.Search.Unchecked[0].Lasting = "" },
		"with an unknown mark": func(r *rpc.AccessReport) { r.Search.Unchecked[0].Lasting = "future" },
		"on another kind":      func(r *rpc.AccessReport) { r.Search.Unchecked[0].Kind = fault.UncheckedConnection },
		"beside a failure": func(r *rpc.AccessReport) {
			r.Logins.Unchecked = []fault.Unchecked{{Kind: r.Search.Unchecked[0].Kind}}
		},
		"beside a problem":     func(r *rpc.AccessReport) { r.Logins.Problems = []string{"why"} },
		"beside an open offer": func(r *rpc.AccessReport) { r.Search.Offers[1].Refused = false },
	} {
		for _, c := range lastingChecks {
			d := newRemoval(t, func(r *rpc.AccessReport) {
				r.Search.Unchecked = []fault.Unchecked{c}
				if c.Kind == fault.UncheckedSSHD {
					r.Search.Offers[0] = rpc.KeyOffer{Key: r.Search.Offers[0].Key, Inconclusive: true}
				}
				edit(r)
			})
			in := d.observe()
			in.RootKeys = d.rootKeys

			want := name == "alone"
			if list, got := DescribeGaps(in); got != want || remaining.FormatUnchecked(list) == "" || d.summarizeBob() == "none" {
				t.Errorf("%s %s: got %+v with lasting %t, want a gap with lasting %t", c.Lasting, name, list, got, want)
			}
			if want && in.Nodes[statetest.ID(4)].Report.IsIncomplete() {
				t.Errorf("%s: the master repeats the check", c.Lasting)
			}
		}
	}
}

func TestGapsHaveReasonsAndRemedies(t *testing.T) {
	const file = "/some/file"
	d := newRemoval(t, func(r *rpc.AccessReport) {
		r.RootKeys.Problems = []string{file}
		r.Search.Unchecked = []fault.Unchecked{{Kind: "future", Reason: file}}
		for kind := range gapOfCheck {
			r.Search.Unchecked = append(r.Search.Unchecked, fault.Unchecked{Kind: kind, Subject: "carol", Reason: file})
		}
	})
	in := d.observe()
	in.RootKeyProblems = map[cluster.NodeID]string{statetest.ID(3): file}

	list := DescribeSearch(in, nil).SelectCode(remaining.CodeNotSearched)
	if want := len(gapOfCheck) + 3; len(list) != want {
		t.Errorf("got %+v, want %d findings", list, want)
	}
	for _, f := range list {
		if !strings.Contains(fmt.Sprint(f.ListDetails()), file) || len(f.Remedies) == 0 {
			t.Errorf("got %+v, want the file and a remedy", f)
		}
		if public := fmt.Sprint(remaining.HideAccounts(f)); strings.Contains(public, file) || strings.Contains(public, "carol") {
			t.Errorf("a reader gets %s, want none of the node's words", public)
		}
	}
}

// No key is revoked in this cluster, because the node never was a candidate.
func TestG4MachineKeyHasTheGapsOfAccounts(t *testing.T) {
	w := newKeyWorld(t, cluster.MinFeatureLevel)
	w.prove(4, "own")
	w.setFlags(4, state.FlagPatch{Drained: new(true)})
	for i := 1; i <= 3; i++ {
		w.report(i, rpc.AccessReport{Search: &rpc.KeySearch{}})
	}
	w.report(2, rpc.AccessReport{Search: &rpc.KeySearch{Unchecked: lastingChecks}})

	const want = "not checked: a directory of accounts (sss on node2.lab.test)"
	ofJob := remaining.FormatUnchecked(ProveLoss(w.observe(), Loss{Node: statetest.ID(4), Name: statetest.Name(4)}).Findings)
	if ofAll := remaining.FormatUnchecked(DescribeSearch(w.observe(), nil)); ofJob != want || ofAll != want {
		t.Errorf("the job has %q and the status %q, want %q", ofJob, ofAll, want)
	}

	w.silence(3)
	if list, areLasting := DescribeGaps(w.observe()); areLasting {
		t.Errorf("got %+v, want a gap for the silent node", list)
	}
}
