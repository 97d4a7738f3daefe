// Package machinecheck finds out whether noded can do its work on this machine. The daemon
// runs the checks, so they see what its sandbox allows. They change nothing.
//
// noded check, init, join, restore, noded status and gnt-cluster verify all use them.
package machinecheck

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/paths"
	"rolekey/rpc"
)

// Machine is what the checks know of this machine and its cluster.
type Machine struct {
	Paths     paths.Layout
	Addresses []netip.Addr // on which noded listens; empty: all
	Ports     cluster.Ports
	Metrics   netip.AddrPort // of noded; zero: none
	Cluster   cluster.UUID   // zero: the machine is no node
	Node      cluster.NodeID
	SSH       *SSH // nil: the cluster does not manage SSH
}

func (m *Machine) isMember() bool { return !m.Cluster.IsZero() }

// UnknownKeyFiles is the reason for which checks are incomplete without an answer of sshd.
const UnknownKeyFiles = "root's key files are not known, because sshd does not tell its configuration"

// check is one of the checks.
type check struct {
	name   rpc.CheckName
	forSSH bool // it applies only if the cluster manages SSH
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
	m.SSH = nil // no fault of SSH is fatal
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

// addFinding reports a fault, and derives the released form. people are those whom it names.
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

// addUnchecked names something that applies to this machine and could not be checked.
func (r *result) addUnchecked(format string, args ...any) {
	r.noted = true
	r.reply.Unchecked = append(r.reply.Unchecked, rpc.CheckOmission{Check: r.name, Reason: fmt.Sprintf(format, args...)})
}

// addNotes says what is unusual, and no fault.
func (r *result) addNotes(notes ...string) { r.reply.Inventory = append(r.reply.Inventory, notes...) }

// skip says why the check does not apply.
func (r *result) skip(reason string) {
	r.noted = true
	r.reply.Skipped = append(r.reply.Skipped, rpc.CheckOmission{Check: r.name, Reason: reason})
}
