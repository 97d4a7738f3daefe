package check

import (
	"strings"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
)

const (
	restartNoded   = "systemctl restart rolekey-noded"
	restartMasterd = "systemctl restart rolekey-masterd"
)

// remedies lists the commands or advice suggested to the user for fixing one finding.
type remedies []finding.Remedy

// runHere returns a remedy that tells the user to run commands on this machine. They are joined with
// "&&", so that they stop at the first failure.
func runHere(commands ...string) remedies {
	return remedies{finding.RunOnNode("", strings.Join(commands, " && "))}
}

func runOnMaster(command string) remedies {
	return remedies{finding.RunInCluster(command).WithCondition("on the master")}
}

func giveAdvice(advice string) remedies { return remedies{finding.GiveAdvice(advice)} }

// addCondition attaches a note to the last remedy in r that says when or why to apply it.
func (r remedies) addCondition(condition string) remedies {
	r[len(r)-1].Condition = condition
	return r
}

// addStep appends a follow-up command that the user should run on this machine.
func (r remedies) addStep(command string) remedies {
	return append(r, runHere(command)...).addCondition("then")
}

// formatLine formats r as one line for rpc.CheckFinding.Remedy. If r is a single command, its condition
// is written as a shell comment, because scripts pass the line to a shell.
func (r remedies) formatLine() string {
	if len(r) == 1 && r[0].Command != "" && r[0].Condition != "" {
		return r[0].Command + "  # " + r[0].Condition
	}
	return textform.FormatRemedies(r)
}

// appendLines returns a command that appends lines to a file.
func appendLines(file string, lines ...string) string {
	command := `printf '%s\n'`
	for _, l := range lines {
		command += " " + safetext.QuoteWord(l)
	}
	return command + " >>" + safetext.QuoteWord(file)
}
