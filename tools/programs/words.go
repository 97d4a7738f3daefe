package programs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/report/finding"
	"rolekey/tools/cli"
	"rolekey/tools/console"
	"rolekey/tools/ganeti/command"
	"rolekey/tools/help"
)

// runWord runs the program selected by the first argument, as in "rolekey node list", and returns its
// exit code.
func runWord(args []string) int {
	ctx := context.Background() // the selected program handles the signals
	std := console.OpenStreams(ctx, nil)
	code := console.ExitOK
	cmd := rootCommand(std, &code)

	words := wordFirst(cmd, args)
	err := console.RunProgram(ctx, cmd, words)
	if err == nil {
		return code
	}
	if exit, ok := errors.AsType[*console.ExitError](err); ok {
		return exit.Code
	}

	if failed, _, _ := cmd.Find(words); failed == cmd && len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		err = refuseWords(cmd, args)
	}
	fmt.Fprintf(std.Err, "rolekey: %s\n", strings.TrimSpace(err.Error()))
	return console.ExitFailed
}

// rootCommand returns the "rolekey" command, which has a subcommand for each program. The program that
// runs stores its exit code in *code.
func rootCommand(std console.Streams, code *int) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rolekey",
		Short: "Control who is root on a cluster of Linux machines",
		Example: `  rolekey status
  rolekey admin add alice --ssh-key alice.pub
  rolekey node list
  rolekey cluster verify
  rolekey noded status`,
	}

	console.PrepareProgram(cmd, std, "rolekey")
	addPrograms(cmd, code)
	cmd.SetFlagErrorFunc(help.ExplainFlagError)
	help.Install(cmd, refuseWords)
	return cmd
}

// BuildTree returns the commands of rolekey itself, for generating documentation.
func BuildTree() *cobra.Command { return rootCommand(console.Streams{}, new(int)) }

func addPrograms(cmd *cobra.Command, code *int) {
	for _, p := range programs {
		cmd.AddCommand(&cobra.Command{
			Use:                p.word,
			Short:              p.short,
			DisableFlagParsing: true, // the program parses its own flags
			Run:                func(_ *cobra.Command, args []string) { *code = p.run(args, finding.ExpandCommandNames) },
		})
	}

	for _, s := range shortForms {
		cmd.AddCommand(&cobra.Command{
			Use:                s.word,
			Short:              s.short,
			DisableFlagParsing: true,
			Run: func(_ *cobra.Command, args []string) {
				*code = commands(cli.Cluster)(insertWord(s.word, args), finding.ExpandCommandNames)
			},
		})
	}

	// "rolekey ganeti" is not in the programs table: it has no link name, and the gnt-* commands in its
	// output are Ganeti's and must not be rewritten.
	cmd.AddCommand(&cobra.Command{
		Use:                "ganeti",
		Short:              command.Summary,
		DisableFlagParsing: true,
		Run:                func(_ *cobra.Command, args []string) { *code = command.Main(args) },
	})

	cmd.AddCommand(&cobra.Command{
		Use:                cli.RelayCommand,
		Hidden:             true,
		DisableFlagParsing: true,
		Run:                func(_ *cobra.Command, args []string) { *code = cli.Relay(args) },
	})
}

// shortForms lists the subcommands of gnt-cluster that also work directly after "rolekey", so that
// "rolekey status" is short for "rolekey cluster status".
var shortForms = []struct{ word, short string }{
	{"status", "Show whether the cluster is healthy, and what to do if not"},
	{"admin", "Manage the people who have access"},
	{"grants", "Deliver certificates, secrets and files to services"},
}

// insertWord builds the gnt-cluster arguments for a shortcut such as "rolekey status". It inserts the
// given subcommand at the front of args. If args starts with a help or completion command, the
// subcommand goes second.
func insertWord(word string, args []string) []string {
	if len(args) > 0 && minArgsWithProgram[args[0]] > 0 {
		return slices.Concat(args[:1], []string{word}, args[1:])
	}
	return append([]string{word}, args...)
}

// minArgsWithProgram holds, for cobra's help and completion commands, the length of the shortest
// argument list that includes a program name. For example, "help node" has length 2. Completion needs
// one more argument, because the last argument is the word that is still being typed.
var minArgsWithProgram = map[string]int{"help": 2, "__complete": 3, "__completeNoDesc": 3}

// wordFirst moves the program's name to the front of a help or shell completion request, so that the
// program handles it: "help node list" becomes "node help list". If the program's name is itself being
// completed, args is returned unchanged.
func wordFirst(root *cobra.Command, args []string) []string {
	if len(args) == 0 || minArgsWithProgram[args[0]] == 0 || len(args) < minArgsWithProgram[args[0]] {
		return args
	}
	if c, _, err := root.Find(args[1:2]); err != nil || !c.DisableFlagParsing { // args[1] is not a program
		return args
	}
	return slices.Concat(args[1:2], args[:1], args[2:])
}

// refuseWords returns the error for a command line whose first word is not a program. If some programs
// have a subcommand of that name, the error suggests them.
func refuseWords(root *cobra.Command, words []string) error {
	var like []string
	for _, tree := range []*cobra.Command{cli.BuildTree(cli.Cluster), cli.BuildTree(cli.Node), cli.BuildTree(cli.Job), buildNodedTree()} {
		if c, _, _ := tree.Find(words[:1]); c != tree && !c.Hidden {
			like = append(like, "rolekey "+strings.TrimPrefix(c.CommandPath(), "gnt-"))
		}
	}
	if len(like) == 0 {
		return help.RefuseCommand(root, words)
	}
	return fmt.Errorf("unknown command %q%s", words[0], console.FormatQuestion(like))
}
