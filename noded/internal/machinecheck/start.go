package machinecheck

import (
	"rolekey/internal/finding"
	"rolekey/internal/startfiles"
	"rolekey/rpc"
)

// checkStart is the check that the daemons could start with the files on the disk.
const checkStart rpc.CheckName = "start"

// AddStartFiles adds what the running daemons report about their files.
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

// AddFailedStart adds the reason why noded does not serve the cluster of this machine.
func AddFailedStart(reply *rpc.CheckReply, reason error, cure ...finding.Remedy) {
	r := &result{name: checkStart, reply: reply}
	r.addFinding(rpc.CheckError, "this node does not take part in its cluster: "+reason.Error(), cure)
	reply.OK = false
}
