package nodereport

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/rpc"
	"rolekey/tools/console"
)

// Call makes one call on noded's socket.
type Call func(verb, path string, req, resp any) error

// FetchCheck asks the running noded to check its machine, and returns the result.
func FetchCheck(req rpc.CheckRequest, call Call) (reply rpc.CheckReply, err error) {
	err = call(http.MethodPost, rpc.LocalCheck, req, &reply)
	return reply, err
}

func describeCheck(name rpc.CheckName, severity finding.Severity, text string) finding.Finding {
	return finding.Finding{Code: finding.Code("check-" + name), Severity: severity, Subjects: finding.About("check", name), Text: text}
}

// DescribeCheckFailure returns a reply that reports all checks as not run because of err.
func DescribeCheckFailure(err error) rpc.CheckReply {
	reason := err.Error()
	if hint := cluster.HintOf(err); hint != "" {
		reason += ": " + hint
	}
	return rpc.CheckReply{
		Passed:    []rpc.CheckName{},
		Findings:  []rpc.CheckFinding{},
		Skipped:   []rpc.CheckOmission{},
		Unchecked: []rpc.CheckOmission{{Check: "all", Reason: reason}},
		Report:    finding.List{},
	}
}

// PrintFaults prints the findings, and what could not be checked.
func PrintFaults(w io.Writer, r rpc.CheckReply) {
	list := slices.Clone(r.Report)
	for _, u := range r.Unchecked {
		list = append(list, describeCheck(u.Check, finding.Unknown, "not checked: "+u.Reason))
	}
	PrintFindings(w, list)
}

// PrintFindings prints findings about this machine. If consecutive findings have the same remedies, the
// remedies are printed only once, after the last of them.
func PrintFindings(w io.Writer, list finding.List) {
	for i, f := range list {
		if i+1 < len(list) && slices.Equal(list[i+1].Remedies, f.Remedies) {
			f.Remedies = nil
		}
		fmt.Fprintln(w, console.AdaptProse(w, strings.Join(finding.Reader{}.FormatLines(f), "\n")))
	}
}

// WarnOfFaults prints the faults of a machine that has just become a node, if it has any.
func WarnOfFaults(w io.Writer, r rpc.CheckReply) {
	if len(r.Report)+len(r.Unchecked) > 0 {
		fmt.Fprintln(w, "Warning: this machine is a node, but noded check reports:")
		PrintFaults(w, r)
	}
}
