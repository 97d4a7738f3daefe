// Package checkreport gets the result of noded check from the daemon, and prints it.
package checkreport

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/rpc"
)

// Call makes one call on noded's socket.
type Call func(verb, path string, req, resp any) error

// Fetch has the running daemon check its machine.
func Fetch(req rpc.CheckRequest, call Call) (reply rpc.CheckReply, err error) {
	err = call(http.MethodPost, rpc.LocalCheck, req, &reply)
	if cluster.CodeOf(err) == cluster.CodeUnavailable && strings.Contains(err.Error(), "unexpected answer with status 404") {
		err = cluster.Errorf(cluster.CodeUnavailable, "the noded that runs is of an older release, which has no checks").
			WithHint("systemctl restart rolekey-noded rolekey-masterd; then: noded check")
	}
	return reply, err
}

// DescribeFailure returns the result of checks that did not run.
func DescribeFailure(err error) rpc.CheckReply {
	reason := err.Error()
	if hint := cluster.HintOf(err); hint != "" {
		reason += ": " + hint
	}
	return rpc.CheckReply{
		Passed: []rpc.CheckName{}, Findings: []rpc.CheckFinding{}, Skipped: []rpc.CheckOmission{},
		Unchecked: []rpc.CheckOmission{{Check: "all", Reason: reason}},
	}
}

// PrintFaults prints the findings, and what could not be checked. A remedy follows the last of
// the findings that it cures.
func PrintFaults(w io.Writer, r rpc.CheckReply) {
	for i, f := range r.Findings {
		fmt.Fprintln(w, safetext.Line(fmt.Sprintf("%s: %s: %s", f.Severity, f.Check, f.Text)))
		if i+1 == len(r.Findings) || r.Findings[i+1].Remedy != f.Remedy {
			fmt.Fprintln(w, "  remedy:", safetext.Line(f.Remedy))
		}
	}
	for _, u := range r.Unchecked {
		fmt.Fprintln(w, safetext.Line(fmt.Sprintf("not checked: %s: %s", u.Check, u.Reason)))
	}
}

// Warn prints the faults of a machine that has just become a node, if it has any.
func Warn(w io.Writer, r rpc.CheckReply) {
	if len(r.Findings)+len(r.Unchecked) > 0 {
		fmt.Fprintln(w, "Warning: this machine is a node, but noded check reports:")
		PrintFaults(w, r)
	}
}
