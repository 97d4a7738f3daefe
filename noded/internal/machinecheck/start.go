package machinecheck

import (
	"rolekey/internal/finding"
	"rolekey/internal/startfiles"
	"rolekey/rpc"
)

// checkStart is the name of the check that tests whether the daemons could start from the files
// currently on disk.
const checkStart rpc.CheckName = "start"

// AddStartFiles adds the result of the "start" check to the reply. In that check, the running daemons
// examine the files needed for their next start. The given report lists the problems found.
func AddStartFiles(reply *rpc.CheckReply, report *startfiles.Report) {
	r := &result{name: checkStart, reply: reply}
	for _, f := range report.Faults {
		cure := startfiles.ListRemedies(f.Kind, "")
		if f.Kind == startfiles.State || f.Kind == startfiles.Folder || f.Kind == startfiles.Unopened {
			cure = append(cure, finding.RunInCluster("gnt-cluster verify").WithCondition("then, to see whether another candidate can replace the state"))
		}
		r.addFinding(rpc.CheckError, f.Kind.DescribeCause()+": "+f.Text, cure)
	}
	if report.Unchecked != "" {
		r.addUnchecked("%s", report.Unchecked)
	}

	switch {
	case r.noted:
		reply.OK = false
	case report.OlderMasterd:
		r.skip("noded's files are in order, but masterd's release cannot check its own")
	default:
		reply.Passed = append(reply.Passed, checkStart)
	}
}

// AddFailedStart adds an error to reply which says that noded could not start as a member of its
// cluster, with the given reason and remedies.
func AddFailedStart(reply *rpc.CheckReply, reason error, cure ...finding.Remedy) {
	r := &result{name: checkStart, reply: reply}
	r.addFinding(rpc.CheckError, "this node does not take part in its cluster: "+reason.Error(), cure)
	reply.OK = false
}
