package inspect

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/internal/cli/core"
)

var errNoMajority = cluster.Errorf(cluster.CodeNoQuorum, "a majority of the voters must be up to elect a master").WithHint("start or unlock the other voters")

// missingStatus has the verdict for each refusal that says something about the cluster.
var missingStatus = map[cluster.Code]struct {
	code     finding.Code
	level    finding.Severity
	headline string
}{
	cluster.CodeNotMaster:   {"not-master", finding.Unknown, "Only the master knows whether all is well."},
	cluster.CodeNoQuorum:    {"no-master", finding.Error, "No master can be reached, so nothing can be changed from here."},
	cluster.CodeNoMap:       {"no-cluster", finding.Unknown, "There is no cluster to ask."},
	cluster.CodeLocked:      {"locked", finding.Error, "This node is locked, and does not know the state of the cluster."},
	cluster.CodeUnavailable: {"no-answer", finding.Error, "The state of the cluster is not known."},
}

// explainMissingStatus turns the reason why no master has answered into a verdict. It returns any
// other error as it is.
func explainMissingStatus(ctx context.Context, a *core.App, err error) (wire.Status, error) {
	refusal, coded := errors.AsType[*cluster.Error](err)
	kind, known := missingStatus[cluster.CodeOf(err)]
	if !coded || !known {
		return wire.Status{}, err
	}
	var own rpc.LocalStatusReply
	direct := !a.Client.FollowsMaster()
	if direct && !a.Client.IsRemote() {
		own, _ = a.Client.FetchNodeStatus(ctx) // without noded, the refusal is all that is known
	}
	f := finding.Finding{Code: kind.code, Severity: kind.level, Text: strings.Join(strings.Fields(refusal.Message), " ")}
	switch code := refusal.Code; {
	case code == cluster.CodeNotMaster && own.Master != "" && own.Master != own.Name:
		f = describeOtherNode(ctx, a, f, own)
	case code == cluster.CodeNotMaster && direct && a.Client.IsRemote():
		f.Remedies = []finding.Remedy{askMaster}
	case code == cluster.CodeLocked && own.Name != "":
		unlock := finding.RunOnWorkstation("gnt-cluster unlock " + finding.QuoteWord(string(own.Name)) + " --identity FILE")
		f.Remedies = []finding.Remedy{unlock}
	case code == cluster.CodeNoMap && direct:
		f.Text, f.Remedies = "this machine is in no cluster", []finding.Remedy{
			finding.RunOnNode("", "gnt-cluster status --via HOST").WithCondition("to ask a cluster from a workstation"),
			finding.RunOnNode("", "gnt-cluster init --help").WithCondition("to learn how to create one"),
		}
	case refusal.Hint != "":
		f.Remedies = []finding.Remedy{finding.GiveAdvice(refusal.Hint)}
	}
	list := finding.List{f}
	if refusal.Code == cluster.CodeNotMaster && (own.Problem != "" || own.Master != "" && !own.Fresh) {
		list = finding.List{describeOwnProblem(own), f}
	}
	list = append(list, a.Client.CompareClocks(ctx)...)
	return wire.Status{Level: list.FindWorst(), Headline: kind.headline, Findings: list}, nil
}

var askMaster = finding.RunInCluster("gnt-cluster status --on-master").WithCondition("to ask the master")

// describeOtherNode says how to ask the master. The option --on-master needs a login there, and only
// noded knows whether this node has one.
func describeOtherNode(ctx context.Context, a *core.App, f finding.Finding, own rpc.LocalStatusReply) finding.Finding {
	f.Subjects, f.Text = finding.AboutNode(own.Name, ""), fmt.Sprintf("has the role %s; by its map, the master is %s", own.Role, own.Master)
	ask := askMaster
	if _, err := a.FetchSSHRoute(ctx, string(own.Master)); err != nil {
		ask = finding.RunOnNode(own.Master, "gnt-cluster status").WithCondition(ask.Condition)
	}
	f.Remedies = []finding.Remedy{ask, finding.RunOnWorkstation("gnt-cluster status --via " + finding.QuoteWord(string(own.Master)))}
	return f
}

func describeOwnProblem(own rpc.LocalStatusReply) finding.Finding {
	f := finding.Finding{
		Code: "local-problem", Severity: finding.Warning, Subjects: finding.AboutNode(own.Name, own.Problem), Text: "its noded reports a problem",
		Remedies: []finding.Remedy{finding.RunOnNode("", "noded status").WithCondition("to see more")},
	}
	if !own.Fresh {
		f.Code, f.Severity, f.Text = "stale", finding.Error, "does not trust its map"
	}
	return f
}
