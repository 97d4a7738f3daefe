package machinecheck

import (
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/safetext"
)

const (
	restartNoded   = "systemctl restart rolekey-noded"
	restartMasterd = "systemctl restart rolekey-masterd"
)

// remedies cure one finding.
type remedies []finding.Remedy

// runHere returns commands for this machine, as one line that ends at the first failure.
func runHere(commands ...string) remedies {
	return remedies{finding.RunOnNode("", strings.Join(commands, " && "))}
}

func runOnMaster(command string) remedies {
	return remedies{finding.RunInCluster(command).WithCondition("on the master")}
}

func giveAdvice(advice string) remedies { return remedies{finding.GiveAdvice(advice)} }

// addCondition says when or why to choose the last remedy.
func (r remedies) addCondition(condition string) remedies {
	r[len(r)-1].Condition = condition
	return r
}

// addStep adds a command for this machine.
func (r remedies) addStep(command string) remedies {
	return append(r, runHere(command)...).addCondition("then")
}

// formatLine returns rpc.CheckFinding.Remedy. Scripts pass a single command to a shell, so its
// condition becomes a comment.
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
