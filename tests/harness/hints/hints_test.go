package hints

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestCheck(t *testing.T) {
	program := &cobra.Command{Use: "tool"}
	add := &cobra.Command{Use: "add NAME", Args: cobra.ExactArgs(1), Run: func(*cobra.Command, []string) {}}
	add.Flags().BoolP("force", "f", false, "")
	add.Flags().String("from", "", "")
	program.AddCommand(add)
	for text, wrong := range map[string]string{
		"do it: tool add X":                         "",
		"tool add -f --from=X node2; then wait":     "",
		"  tool add node2 >file\n  tool add node3":  "",
		"tool add prints a string":                  "",
		"tool add":                                  "",
		"the tool\nadd printed it":                  "",
		"again: tool add":                           "accepts 1 arg",
		"do it: tool add --readd X":                 "no flag --readd",
		"do it: tool ad X":                          "unknown command",
		"first tool add node2, and then tool add .": "accepts 1 arg",
	} {
		got := strings.Join(Check(program, text), "; ")
		if (got == "") != (wrong == "") || !strings.Contains(got, wrong) {
			t.Errorf("%q: got %q, want %q", text, got, wrong)
		}
	}
}
