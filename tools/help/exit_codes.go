package help

import (
	"strconv"

	"github.com/spf13/cobra"
)

const exitCodesTopic = "exit-codes"

// ExitCode explains one exit status.
type ExitCode struct {
	Code    int
	Meaning string
}

// ExitCodes are the exit statuses of all programs except devcluster.
var ExitCodes = []ExitCode{
	{0, "The command succeeded. If it made a change, the change is in force on all nodes."},
	{1, "The command failed, or the command line is wrong. The commands status, verify and check also exit with 1 when they find an error."},
	{3, "The change is committed, but it is not yet in force on all nodes, or revoked access may still work. Standard error lists the nodes and what to do. " +
		"The status command also exits with 3 when it has a warning or lacks information. " +
		"The command audit does so when it could not read the logs of all nodes. " +
		"The command noded join exits with 3 when the master cannot reach the new node, " +
		"and noded deny does so when the person is not completely locked out."},
	{4, "The cluster has no quorum: no majority of the voters can be reached, can store changes, or agrees with the master's clock. " +
		"Any output may be out of date. " +
		"A change that the command has submitted may still take effect later, so check gnt-job list after the repair."},
	{5, "This machine does not belong to a cluster."},
	{11, "This node is not the master. The message says which node is."},
	{13, "The command needed a confirmation and did not get it."},
	{14, "A field name that you gave to --output, --filter or the list-fields command does not exist."},
}

// DevclusterExitCodes are the exit statuses of devcluster.
var DevclusterExitCodes = []ExitCode{
	{0, "The command succeeded. The command exec passes on the exit status of the program that it runs."},
	{1, "The command failed, or the command line is wrong."},
	{5, "No cluster is running in the directory."},
	{77, "The kernel does not allow the network namespaces that the command needs."},
	{125, "The command exec could not start the program."},
	{127, "The command exec did not find the program."},
}

func formatExitCodes(program *cobra.Command) string {
	codes := ExitCodes
	if program.Name() == "devcluster" {
		codes = DevclusterExitCodes
	}
	text := "Exit statuses:\n"
	for _, c := range codes {
		text += formatEntry(strconv.Itoa(c.Code), c.Meaning, len("  127  "))
	}
	return text
}
