package main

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
)

// runWord runs the program that the first word names.
func runWord(args []string) int {
	code := 0
	cmd := rootCommand(&code)
	cmd.SetOut(&safetext.Writer{Out: os.Stdout})
	cmd.SetErr(&safetext.Writer{Out: os.Stderr})
	cmd.SetArgs(wordFirst(args))
	if err := cmd.Execute(); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "rolekey: %s\n", strings.TrimSpace(err.Error()))
		return 1
	}
	return code
}

// rootCommand makes the list of all programs. They leave their exit codes in code.
func rootCommand(code *int) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rolekey",
		Short: "Manage a cluster: who may be root on its machines",
		Long: `rolekey is all programs of Rolekey in one. Each has a name of its own, too: gnt-node
list is the same as rolekey node list. If Ganeti is installed on a machine, the names
gnt-cluster, gnt-node and gnt-job may be Ganeti's there; those behind rolekey never are.`,
		Example: `  rolekey status
  rolekey node list
  rolekey cluster verify
  rolekey noded status`,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	version := cmd.Flags().BoolP("version", "v", false, "version for rolekey") // cobra's makes the program larger
	cmd.Run = func(*cobra.Command, []string) {
		if *version {
			fmt.Fprintln(cmd.OutOrStdout(), "rolekey", buildinfo.Version())
			return
		}
		*code = 1
		cmd.SetOut(cmd.ErrOrStderr())
		_ = cmd.Help() // it has nothing to fail at
	}
	for _, p := range programs {
		cmd.AddCommand(&cobra.Command{
			Use: p.word, Short: p.short,
			DisableFlagParsing: true, // the program reads them
			Run:                func(_ *cobra.Command, args []string) { *code = p.run(args, longNames) },
		})
	}
	cmd.AddCommand(&cobra.Command{
		Use: statusWord, Short: "Say whether all is well, as rolekey cluster status does", DisableFlagParsing: true,
		Run: func(_ *cobra.Command, args []string) { *code = commands(cli.Cluster)(insertStatus(args), longNames) },
	})
	cmd.AddCommand(&cobra.Command{ // it has no name of its own, and its texts name Ganeti's programs
		Use: "ganeti", Short: command.Summary, DisableFlagParsing: true,
		Run: func(_ *cobra.Command, args []string) { *code = command.Main(args) },
	})
	cmd.AddCommand(&cobra.Command{
		Use: cli.RelayCommand, Hidden: true, DisableFlagParsing: true,
		Run: func(_ *cobra.Command, args []string) { *code = cli.Relay(args) },
	})
	return cmd
}

const statusWord = "status"

// insertStatus returns the arguments of gnt-cluster for those of rolekey status.
func insertStatus(args []string) []string {
	if len(args) > 0 && leastWords[args[0]] > 0 {
		return slices.Concat(args[:1], []string{statusWord}, args[1:])
	}
	return append([]string{statusWord}, args...)
}

// leastWords has the requests about a command, and how many words one has that names a program.
var leastWords = map[string]int{"help": 2, "__complete": 3, "__completeNoDesc": 3}

// wordFirst turns "help node list" into "node help list". The shell's requests for
// completions are of the same kind; while the word itself is incomplete, it stays behind.
func wordFirst(args []string) []string {
	if len(args) == 0 || leastWords[args[0]] == 0 || len(args) < leastWords[args[0]] {
		return args
	}
	return slices.Concat(args[1:2], args[:1], args[2:])
}
