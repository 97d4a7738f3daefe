package programs

import (
	"github.com/spf13/cobra"

	"rolekey/tools/masterd"
	"rolekey/tools/noded"
)

func runNoded(args []string, names func(string) string) int { return noded.Main(args, names) }

func runMasterd(args []string, _ func(string) string) int { return masterd.Main(args) }

func buildNodedTree() *cobra.Command { return noded.BuildTree() }
