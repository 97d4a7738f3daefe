package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"rolekey/tools/help"
)

// TestYesPassesNoGuard: every command accepts -y, and it stands for no option but these.
func TestYesPassesNoGuard(t *testing.T) {
	var got []string
	visitParsers(func(*cobra.Command) {}, func(c *cobra.Command) {
		if c.Name() == "help" {
			return
		}
		if err := c.ParseFlags([]string{"-y"}); err != nil {
			t.Errorf("%s: %v", c.CommandPath(), err)
		}
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Name != help.YesOption && f.Value.String() == "true" {
				got = append(got, c.CommandPath()+" --"+f.Name)
			}
		})
	})
	want := []string{"gnt-cluster grants edit --yes", "gnt-cluster rename --force", "gnt-cluster renew-crypto --force", "gnt-job cancel --force"}
	if !slices.Equal(got, want) {
		t.Errorf("-y stands for %q, want %q", got, want)
	}
}

func TestYesAnswersAPlainQuestion(t *testing.T) {
	m := master(t, 1)
	m.submitted()
	if r := m.answer("n\n", Job, "cancel", "--pending", "-y"); r.code != ExitOK || strings.Contains(r.err, "y/[n]") {
		t.Errorf("%+v", r)
	}
	if r := m.run(Cluster, "destroy", "-y"); r.code == ExitOK || !strings.Contains(r.err, "--yes-do-it") {
		t.Errorf("destroy: %+v", r)
	}
}
