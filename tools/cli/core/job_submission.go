package core

import (
	"strings"

	"github.com/spf13/cobra"
)

// Submission holds the options of a command that submits a job. DryRun, NoRotate and IgnoreHooks are
// sent to the master; the others determine how the command waits. The zero value runs the job and
// waits for it.
type Submission struct {
	Submit  bool // submit the job and do not wait
	PrintID bool // print the job's ID before waiting
	DryRun  bool // only check and print what would change
	Plain   bool // print the job's log as the command's result, with NewPlainFollower

	NoRotate    bool // keep the candidates' shared SSH key although a node loses its role
	IgnoreHooks bool // run no hooks, so that none can veto or delay a revocation
}

// AddFlags adds --submit, --print-jobid and --dry-run to a command.
func (s *Submission) AddFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.Submit, "submit", false, "print the job ID and return without waiting")
	cmd.Flags().BoolVar(&s.PrintID, "print-jobid", false, "print the job ID before waiting for the job")
	cmd.Flags().BoolVar(&s.DryRun, "dry-run", false, "run the checks and show what would be done, but change nothing")
}

// AddRotateFlag adds --no-rotate and --ignore-hooks to a command that can take a role away.
func (s *Submission) AddRotateFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.NoRotate, "no-rotate", false,
		"do not replace the candidates' shared SSH key, although the node that loses its role knows it")
	s.AddHooksFlag(cmd)
}

// AddHooksFlag adds --ignore-hooks to a command that can take access away.
func (s *Submission) AddHooksFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.IgnoreHooks, "ignore-hooks", false, "skip hooks, so that none can veto or delay a revocation "+
		"(only for root on the master; recorded in the audit log)")
}

// ChooseWording picks one of two wordings of a message. It returns the second wording in a dry run, and
// the first otherwise.
func (s Submission) ChooseWording(was, would string) string {
	if s.DryRun {
		return would
	}
	return was
}

// AddQuery returns path with query parameters for the options that the master evaluates.
func (s Submission) AddQuery(path string) string {
	if s.DryRun {
		path = AppendQuery(path, "dry-run=1")
	}
	if s.NoRotate {
		path = AppendQuery(path, "no-rotate=1")
	}
	if s.IgnoreHooks {
		path = AppendQuery(path, "ignore-hooks=1")
	}
	return path
}

// AppendQuery adds a query parameter to a path that may already have some.
func AppendQuery(path, param string) string {
	if strings.Contains(path, "?") {
		return path + "&" + param
	}
	return path + "?" + param
}

// WarnOfOwnConnection warns the user that the job will close the SSH connection that the command itself
// is using. Call it before sending the request, because the connection may close before the answer
// arrives.
func (s Submission) WarnOfOwnConnection(a *App) {
	a.EndsOwnConnection = !s.DryRun
	a.PrintWarning("This change revokes the SSH key with which you are logged in, so this connection %s end.", s.ChooseWording("will", "would"))
	a.PrintWarning("The job continues without it. For the result, log in with another key or ask a colleague:")
	a.PrintWarning("gnt-job list names the job, gnt-job info ID has its result, and gnt-cluster remaining lists what is still open.")
}
