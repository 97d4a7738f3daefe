package dispatch

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/buildinfo"
	"rolekey/internal/safetext"
	"rolekey/tools/cli"
	"rolekey/tools/internal/ganeti/command"
	"rolekey/tools/internal/help"
	"rolekey/tools/internal/suggest"
)

// runWord runs the program that the first word names.
func runWord(args []string) int {
	code := 0
	cmd := rootCommand(&code)
	cmd.SetOut(&safetext.Writer{Out: os.Stdout})
	cmd.SetErr(&safetext.Writer{Out: os.Stderr})
	cmd.SetArgs(wordFirst(cmd, args))
	if failed, err := cmd.ExecuteC(); err != nil {
		if failed == cmd && len(args) > 0 && !strings.HasPrefix(args[0], "-") {
			err = refuseWords(cmd, args)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "rolekey: %s\n", strings.TrimSpace(err.Error()))
		return 1
	}
	return code
}

// rootCommand makes the list of all programs. They leave their exit codes in code.
func rootCommand(code *int) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rolekey",
		Short: "Control who is root on a cluster of Linux machines",
		Example: `  rolekey status
  rolekey admin add alice --ssh-key alice.pub
  rolekey node list
  rolekey cluster verify
  rolekey noded status`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}

	version := cmd.Flags().BoolP("version", "v", false, "print the version") // cobra's makes the program larger
	cmd.Run = func(*cobra.Command, []string) {
		if *version {
			fmt.Fprintln(cmd.OutOrStdout(), "rolekey", buildinfo.Version())
			return
		}
		*code = 1
		cmd.SetOut(cmd.ErrOrStderr())
		_ = cmd.Help() // it has nothing to fail at
	}

	addPrograms(cmd, code)
	cmd.SetFlagErrorFunc(help.ExplainFlagError)
	help.Install(cmd, refuseWords)
	return cmd
}

// BuildTree returns the commands of rolekey itself, for generating documentation.
func BuildTree() *cobra.Command { return rootCommand(new(int)) }

func addPrograms(cmd *cobra.Command, code *int) {
	for _, p := range programs {
		cmd.AddCommand(&cobra.Command{
			Use:                p.word,
			Short:              p.short,
			DisableFlagParsing: true, // the program reads them
			Run:                func(_ *cobra.Command, args []string) { *code = p.run(args, ExpandNames) },
		})
	}

	for _, s := range shortForms {
		cmd.AddCommand(&cobra.Command{
			Use:                s.word,
			Short:              s.short,
			DisableFlagParsing: true,
			Run: func(_ *cobra.Command, args []string) {
				*code = commands(cli.Cluster)(insertWord(s.word, args), ExpandNames)
			},
		})
	}

	cmd.AddCommand(&cobra.Command{ // it has no name of its own, and its texts name Ganeti's programs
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

// shortForms are the commands of gnt-cluster that also work directly behind rolekey.
var shortForms = []struct{ word, short string }{
	{"status", "Show whether the cluster is healthy, and what to do if not"},
	{"admin", "Manage the people who have access"},
	{"grants", "Deliver certificates, secrets and files to services"},
}

// insertWord returns the arguments of gnt-cluster for those of a short form.
func insertWord(word string, args []string) []string {
	if len(args) > 0 && leastWords[args[0]] > 0 {
		return slices.Concat(args[:1], []string{word}, args[1:])
	}
	return append([]string{word}, args...)
}

// leastWords has the requests about a command, and how many words one has that names a program.
var leastWords = map[string]int{"help": 2, "__complete": 3, "__completeNoDesc": 3}

// wordFirst turns "help node list" into "node help list". The shell's requests for
// completions are of the same kind; while the word itself is incomplete, it stays behind.
func wordFirst(root *cobra.Command, args []string) []string {
	if len(args) == 0 || leastWords[args[0]] == 0 || len(args) < leastWords[args[0]] {
		return args
	}
	if c, _, err := root.Find(args[1:2]); err != nil || !c.DisableFlagParsing { // it is no program
		return args
	}
	return slices.Concat(args[1:2], args[:1], args[2:])
}

// refuseWords returns the error for words that name no program. It offers the programs that have
// such a command.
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
	return fmt.Errorf("unknown command %q%s", words[0], suggest.FormatQuestion(like))
}
