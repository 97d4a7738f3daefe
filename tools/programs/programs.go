// Package programs selects which program the multi-call binary rolekey runs, based on the name under
// which it was invoked or on its first argument.
package programs

import (
	"path/filepath"
	"slices"

	"rolekey/tools/cli"
)

// program is one of the programs built into the rolekey binary. Its run function returns the exit code.
type program struct {
	word  string // subcommand of rolekey that runs the program, such as "node"
	link  string // name of the link that runs the program directly, such as "gnt-node"
	short string
	run   func(args []string, names func(string) string) int
}

var programs = []program{
	{"cluster", "gnt-cluster", "Manage people, services, keys and cluster settings", commands(cli.Cluster)},
	{"node", "gnt-node", "Manage nodes and their roles", commands(cli.Node)},
	{"job", "gnt-job", "Show, follow and cancel jobs", commands(cli.Job)},
	{"noded", "noded", "Run the node daemon, or talk to the one on this machine", runNoded},
	{"masterd", "masterd", "Run the master daemon", runMasterd},
}

func commands(p cli.Program) func([]string, func(string) string) int {
	return func(args []string, names func(string) string) int { return cli.Start(p, args, names) }
}

// Run runs the program named by argv[0], such as gnt-node, and returns its exit code. If argv[0]
// matches no program, the first argument selects one.
func Run(argv []string) int {
	if len(argv) == 0 {
		argv = []string{"rolekey"}
	}
	called := filepath.Base(argv[0])
	if i := slices.IndexFunc(programs, func(p program) bool { return p.link == called }); i >= 0 {
		return programs[i].run(argv[1:], programs[i].names())
	}
	return runWord(argv[1:])
}
