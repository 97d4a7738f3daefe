package jobs

import (
	"context"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// refusalAnswer is a node's verdict on keys of people.
type refusalAnswer = engine.Answer[rpc.SSHJudgeReply]

// askAboutRefusals asks each node whether its sshd refuses keys of those of the given people who may log in
// there. The state next must have the job's change applied.
func askAboutRefusals(ctx context.Context, r *engine.Run, next *state.State, people []keyedPerson) []refusalAnswer {
	isAsked := map[string]bool{}
	for _, p := range people {
		isAsked[p.Name] = true
	}

	return engine.AskNodes(ctx, r, otherLinesTimeout, func(ctx context.Context, node cluster.NodeID) (rpc.SSHJudgeReply, error) {
		here := slices.DeleteFunc(next.HeadMap().ListPeopleOn(node), func(p candmap.Person) bool { return !isAsked[p.Name] })
		if len(here) == 0 {
			return rpc.SSHJudgeReply{}, nil
		}
		return r.JudgeSSHD(ctx, node, rpc.SSHJudgeRequest{People: here})
	})
}

// warnOfRefusedKeys warns of each key of the given people that a node's sshd refuses, according to a.
func warnOfRefusedKeys(r *engine.Run, people []keyedPerson, a refusalAnswer) {
	if a.Err != nil || len(a.Reply.Refused) == 0 {
		return
	}

	reasons := map[string]string{}
	for _, k := range a.Reply.Refused {
		reasons[string(k.Key.Blob)] = strings.Join(k.Why, "; ")
	}

	for _, p := range people {
		for _, k := range p.SSH {
			if why, ok := reasons[string(k.Blob)]; ok {
				r.ReportWarning("key-refused", append(finding.AboutNode(a.Node.Name, why), finding.About(finding.KindPerson, p.Name)...),
					p.Name+" cannot log in with the key "+sshkeys.Fingerprint(k),
					finding.GiveAdvice("change that setting of sshd, or use a key that it accepts"))
			}
		}
	}
}

// noteUnjudged names the nodes that answer, but cannot say whether their sshd accepts the keys. The job
// reports unreachable nodes anyway.
func noteUnjudged(r *engine.Run, answers []refusalAnswer) {
	var nodes []finding.Subject
	for _, a := range answers {
		if a.Err != nil && !a.Node.Flags.Offline && !r.IsAway(a.Node) {
			nodes = append(nodes, finding.AboutNode(a.Node.Name, "")...)
		}
	}

	if len(nodes) > 0 {
		r.Report(finding.Finding{
			Code:     "key-unjudged",
			Severity: finding.OK,
			Subjects: nodes,
			Text:     "it is not known whether sshd accepts the keys",
			Advisory: true,
		})
	}
}
