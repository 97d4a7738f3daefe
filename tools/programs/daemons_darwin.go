package programs

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"
)

func runNoded([]string, func(string) string) int { return refuseDaemon("noded") }

func runMasterd([]string, func(string) string) int { return refuseDaemon("masterd") }

func buildNodedTree() *cobra.Command { return &cobra.Command{} }

func refuseDaemon(name string) int {
	fmt.Fprintf(os.Stderr, "rolekey: %s runs only on Linux; run this command on a node\n", name)
	return 1
}
