// Package trees builds the commands of all programs without running them, for the generator of the
// man pages and for tests.
package trees

import (
	"github.com/spf13/cobra"

	"rolekey/tools/cli"
	"rolekey/tools/ganeti/command"
	"rolekey/tools/masterd"
	"rolekey/tools/noded"
	"rolekey/tools/programs"
	"rolekey/tools/programs/devcluster"
)

// BuildAll returns the root command of every program.
func BuildAll() []*cobra.Command {
	return []*cobra.Command{
		programs.BuildTree(), cli.BuildTree(cli.Cluster), cli.BuildTree(cli.Node), cli.BuildTree(cli.Job),
		noded.BuildTree(), masterd.BuildTree(), command.BuildTree(), devcluster.BuildTree(),
	}
}
