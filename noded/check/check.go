// Package check finds out whether noded can do its work on this machine, and collects the facts about the
// machine that the master needs. The checks run inside the daemon, so they are subject to the same systemd
// sandbox. They change nothing.
//
// The checks are used by "noded check", "noded status" and "gnt-cluster verify", and before an init, join
// or restore.
//
// # Reports
//
// The package also examines the machine for the reports that a node sends to the master and to
// gnt-cluster verify: copies of private keys, keys that sshd refuses, wrong file modes, processors,
// memory and disk.
//
// MendModes is the only function that changes anything: it corrects the modes and owners of the node's own
// files. All functions may be called concurrently.
package check

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/report/finding"
	"rolekey/rpc"
)

// Machine describes this machine and its cluster, as input for the checks.
type Machine struct {
	Paths     paths.Layout
	Addresses []netip.Addr // addresses on which noded listens; empty means all
	Ports     cluster.Ports
	Metrics   netip.AddrPort // address of noded's metrics server; zero if disabled
	Cluster   cluster.UUID   // zero if the machine is not in a cluster
	Node      cluster.NodeID
	SSH       *SSH // nil if the cluster does not manage SSH
}

func (m *Machine) isMember() bool { return !m.Cluster.IsZero() }

// UnknownKeyFiles is the reason given for a check that is incomplete because sshd's configuration could
// not be obtained.
const UnknownKeyFiles = "root's key files are not known, because sshd does not tell its configuration"

// check is a named test of one aspect of the machine's setup.
type check struct {
	name   rpc.CheckName
	forSSH bool // skip the check unless the cluster manages SSH
	run    func(context.Context, *Machine, *result)
}

var checks = []check{
	{rpc.CheckFiles, false, checkFiles},
	{rpc.CheckModes, false, checkModes},
	{rpc.CheckPorts, false, checkPorts},
	{rpc.CheckSSHD, true, checkSSHD},
	{rpc.CheckSessions, true, checkSessions},
	{rpc.CheckSELinux, false, checkLabels},
	{rpc.CheckSharing, true, checkSharing},
}

// Run runs the named checks, or all of them if none is named.
func Run(ctx context.Context, m *Machine, names ...rpc.CheckName) rpc.CheckReply {
	reply := rpc.CheckReply{
		Member:    m.isMember(),
		Passed:    []rpc.CheckName{},
		Findings:  []rpc.CheckFinding{},
		Unchecked: []rpc.CheckOmission{},
		Skipped:   []rpc.CheckOmission{},
		Report:    finding.List{},
	}
	for _, c := range checks {
		if len(names) > 0 && !slices.Contains(names, c.name) {
			continue
		}
		r := &result{name: c.name, reply: &reply}
		if c.forSSH && m.SSH == nil {
			r.skip("the cluster does not manage SSH")
			continue
		}

		c.run(ctx, m, r)
		if !r.noted {
			reply.Passed = append(reply.Passed, c.name)
		}
	}
	reply.OK = len(reply.Findings)+len(reply.Unchecked) == 0
	return reply
}

// RefuseEntry returns an error if the machine cannot work as a node at all.
func RefuseEntry(ctx context.Context, m Machine) error {
	m.SSH = nil // skip the SSH checks, since no SSH problem is fatal

	var texts, hints []string
	for _, f := range Run(ctx, &m, rpc.CheckFiles, rpc.CheckPorts).Findings {
		if f.Severity != rpc.CheckFatal {
			continue
		}
		texts = append(texts, f.Text)
		if !slices.Contains(hints, f.Remedy) {
			hints = append(hints, f.Remedy)
		}
	}

	if len(texts) == 0 {
		return nil
	}

	if len(hints) > 1 {
		hints[0] = "noded check  # prints a remedy for each fault"
	}
	return cluster.Errorf(cluster.CodeConflict, "this machine cannot be a node, and nothing was changed: %s", strings.Join(texts, "; ")).
		WithHint("%s", hints[0])
}

// result collects what one check finds.
type result struct {
	name  rpc.CheckName
	reply *rpc.CheckReply
	noted bool
}

// addFinding reports a problem, unless it is a duplicate. The problem is added to the reply's Report,
// and also to Findings, which scripts and the master read. The parameter people holds the names of any
// people mentioned in the text.
func (r *result) addFinding(severity rpc.CheckSeverity, text string, cure remedies, people ...string) {
	row := rpc.CheckFinding{Check: r.name, Severity: severity, Text: text, Remedy: cure.formatLine()}
	r.noted = true
	if slices.Contains(r.reply.Findings, row) {
		return
	}

	f := finding.Finding{
		Code:     finding.Code("check-" + r.name),
		Severity: finding.Error,
		Subjects: finding.About("check", r.name),
		Text:     text,
		People:   people,
		Remedies: cure,
	}
	switch severity {
	case rpc.CheckWarning:
		f.Severity = finding.Warning
	case rpc.CheckFatal:
		f.Subjects[0].Detail = "this machine cannot become a node"
	}

	r.reply.Findings = append(r.reply.Findings, row)
	r.reply.Report = append(r.reply.Report, f)
}

// addUnchecked reports something that should have been checked on this machine, but could not be.
func (r *result) addUnchecked(format string, args ...any) {
	r.noted = true
	r.reply.Unchecked = append(r.reply.Unchecked, rpc.CheckOmission{Check: r.name, Reason: fmt.Sprintf(format, args...)})
}

// addNotes adds informational notes about things that are unusual but are not problems.
func (r *result) addNotes(notes ...string) { r.reply.Inventory = append(r.reply.Inventory, notes...) }

// skip records that the check does not apply to this machine, and why.
func (r *result) skip(reason string) {
	r.noted = true
	r.reply.Skipped = append(r.reply.Skipped, rpc.CheckOmission{Check: r.name, Reason: reason})
}
