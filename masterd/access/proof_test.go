package access

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// demotion is a world in which node3 has just lost its role, and all other nodes have found nothing.
type demotion struct {
	*world
	key      cluster.SSHKey
	scanned  time.Time
	rootKeys map[cluster.NodeID]RootKeys
}

func newDemotion(t *testing.T, reach cluster.SSHReach) *demotion {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHReach: &reach}})
	d := &demotion{world: w, key: w.S.Node(statetest.ID(3)).Keys.SSH[0], rootKeys: map[cluster.NodeID]RootKeys{statetest.ID(3): {Complete: true}}}
	w.setFlags(3, state.FlagPatch{MasterCandidate: new(false)})
	d.scanned = w.Now
	for _, i := range []int{1, 2, 4} {
		d.answer(i, func(*rpc.AccessReport) {})
	}
	return d
}

func (d *demotion) answer(i int, edit func(*rpc.AccessReport)) {
	r := rpc.AccessReport{Search: &rpc.KeySearch{Offers: []rpc.KeyOffer{{Key: d.key.Fingerprint(), Refused: true}}}}
	edit(&r)
	d.report(i, r)
}

// prove returns the receipt, the summary, and whether the job is incomplete.
func (d *demotion) prove(t *testing.T) (receipt, summary string, opensRoot bool) {
	t.Helper()
	in := d.observe()
	in.RootKeys = d.rootKeys
	proof := ProveLoss(in, Loss{Node: statetest.ID(3), Name: statetest.Name(3), Scanned: d.scanned})
	summary, ok := strings.CutPrefix(proof.Findings.SelectCode(remaining.CodeSummary)[0].Text, "Remaining access of node3.lab.test: ")
	if isUnchecked := len(proof.Findings.SelectCode(remaining.CodeNotChecked)) > 0; !ok || proof.Findings.LeavesOpen() || isUnchecked != strings.Contains(summary, "not checked") {
		t.Errorf("findings: %+v", proof.Findings)
	}
	return proof.Findings.SelectCode(remaining.CodeReceipt)[0].Text, strings.ReplaceAll(summary, ".lab.test", ""), slices.ContainsFunc(ListRemaining(in), proof.OpensRoot)
}

func TestG4ProofOfDemotion(t *testing.T) {
	const (
		all       = "3 of 3 nodes refuse its certificate and SSH key"
		allButOne = "3 of 3 nodes refuse its certificate, and 2 its SSH key"
		unchecked = "none found; not checked: "
	)
	onNode4 := func(edit func(*rpc.AccessReport, cluster.SSHKey)) func(*demotion) {
		return func(d *demotion) { d.answer(4, func(r *rpc.AccessReport) { edit(r, d.key) }) }
	}
	addLine := onNode4(func(r *rpc.AccessReport, k cluster.SSHKey) {
		r.RootKeys.Keys = []rpc.RootKey{{Key: k, File: "/f", Line: 1}}
	})
	for name, c := range map[string]struct {
		change           func(*demotion)
		receipt, summary string
		opensRoot        bool
	}{
		"nothing left":     {func(*demotion) {}, all, "none", false},
		"the node is down": {func(d *demotion) { d.silence(3) }, all, "none", false},
		"ended sessions": {
			onNode4(func(r *rpc.AccessReport, k cluster.SSHKey) {
				r.Logins.Ended = map[string]int{k.Fingerprint(): 1, statetest.ID(3).String(): 1, "other": 1}
			}),
			all + ", 2 sessions ended", "none", false,
		},
		"another line": {addLine, allButOne, "possible on node4", true},
		"a line on an offline node": {
			func(d *demotion) { d.setFlags(4, state.FlagPatch{Offline: new(true)}); addLine(d) }, allButOne, "possible on node4", false,
		},
		"sshd accepts it": {
			onNode4(func(r *rpc.AccessReport, k cluster.SSHKey) {
				r.Search.Offers[0] = rpc.KeyOffer{Key: k.Fingerprint(), AcceptedBy: "port 22"}
			}),
			allButOne, "possible on node4", true,
		},
		"an account with sudo": {
			onNode4(func(r *rpc.AccessReport, k cluster.SSHKey) {
				r.Search.Accounts = []rpc.AccountKey{{Account: "deploy", Key: k.Fingerprint(), File: "/f", Privilege: "sudo"}}
			}), all, "possible on node4", false,
		},
		"a leftover": {
			onNode4(func(r *rpc.AccessReport, k cluster.SSHKey) {
				r.Logins.Leftovers = []rpc.Leftover{{Session: "1", Key: k.Fingerprint()}}
			}),
			all, "possible on node4", false,
		},
		"an unidentified leftover": {
			onNode4(func(r *rpc.AccessReport, _ cluster.SSHKey) { r.Logins.Unknown = []rpc.Leftover{{Session: "1"}} }),
			all, "none", false, // it began after the node's last report, which showed the revocation
		},
		"an earlier unidentified leftover": {
			func(d *demotion) {
				d.edit(4, func(n *Node) { n.Report = nil })
				d.answer(4, func(r *rpc.AccessReport) { r.Logins.Unknown = []rpc.Leftover{{Session: "1"}} })
			}, all, unchecked + "leftovers of unidentified sessions (node4)", false,
		},
		"another source": {
			onNode4(func(r *rpc.AccessReport, _ cluster.SSHKey) { r.RootKeys.OtherKeys = true }), all, unchecked + "another source of keys (node4)", false,
		},
		"a silent sshd": {
			onNode4(func(r *rpc.AccessReport, _ cluster.SSHKey) { r.Search.Offers[0].Refused = false }),
			allButOne + " (not checked on 1)", unchecked + "an sshd or account that was not searched (node4)", false,
		},
		"an unreadable file": {
			onNode4(func(r *rpc.AccessReport, _ cluster.SSHKey) { r.RootKeys.Problems = []string{"I/O error"} }),
			allButOne + " (not checked on 1)", unchecked + "a node without a complete report (node4)", false,
		},
		"no report in time": {
			func(d *demotion) { d.scanned = d.scanned.Add(time.Hour) },
			"3 of 3 nodes refuse its certificate (its SSH key was not checked on 3)",
			unchecked + "a node without a complete report (node1, node2, node4)", false,
		},
		"a report from before the survey": {
			func(d *demotion) { d.edit(4, func(n *Node) { n.Report.Time = d.scanned.Add(-time.Second) }) },
			allButOne + " (not checked on 1)", unchecked + "a node without a complete report (node4)", false,
		},
		"a node that has not confirmed": {
			func(d *demotion) { d.edit(4, func(n *Node) { *n = Node{} }) },
			"2 of 3 nodes refuse its certificate and SSH key", "possible on node4; not checked: a node without a complete report (node4)", false,
		},
		"no report of root's own keys": {func(d *demotion) { d.rootKeys = nil }, all, unchecked + "root's own SSH keys on that machine", false},
	} {
		d := newDemotion(t, cluster.ReachCandidates)
		c.change(d)
		if receipt, summary, opensRoot := d.prove(t); receipt != c.receipt || summary != c.summary || opensRoot != c.opensRoot {
			t.Errorf("%s:\ngot  %q, %q, %t\nwant %q, %q, %t", name, receipt, summary, opensRoot, c.receipt, c.summary, c.opensRoot)
		}
	}
}

// TestG4ProofWithoutReach: the state has no record of a key that opened nothing, but another line may have it.
func TestG4ProofWithoutReach(t *testing.T) {
	d := newDemotion(t, cluster.ReachNone)
	d.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(2), Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	d.Promote(2)
	d.renewKey(2, 1)
	d.key = d.S.Node(statetest.ID(2)).Keys.SSH[0]
	d.setFlags(2, state.FlagPatch{MasterCandidate: new(false)})
	d.hear(1, 2, 3)
	d.answer(4, func(r *rpc.AccessReport) { r.RootKeys.Keys = []rpc.RootKey{{Key: d.key, File: "/f", Line: 1}} })
	if got := summarize(d.list()); got != "node2 ssh-key node4 unmanaged-line open" {
		t.Errorf("the list is %q", got)
	}
	d.confirm()
	d.hear(4)
	if got := summarize(d.list()); got != "" {
		t.Errorf("without the line, the list is %q", got)
	}
}

func TestProofOfNodeThatNeverWasCandidate(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.setFlags(4, state.FlagPatch{Drained: new(true)})
	w.hear(1, 2, 3)
	in := w.observe()
	in.RootKeys = map[cluster.NodeID]RootKeys{statetest.ID(4): {Complete: true}}
	got := ProveLoss(in, Loss{Node: statetest.ID(4), Name: statetest.Name(4)}).Findings
	if len(got) != 1 || got[0].Text != "Remaining access of node4.lab.test: none" {
		t.Errorf("findings: %+v", got)
	}
}
