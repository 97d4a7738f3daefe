package command

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestManualHasEveryOption(t *testing.T) {
	manual, err := os.ReadFile("../../../../man/rolekey-ganeti.8.rst")
	if err != nil {
		t.Fatal(err)
	}
	_, commands, _ := strings.Cut(string(manual), "\nCOMMANDS\n")
	for _, cmd := range new(app).newRootCommand().Commands() {
		if cmd.Hidden {
			continue
		}
		_, entry, _ := strings.Cut(commands, "\n**rolekey ganeti "+cmd.Name()+"**")
		synopsis, _, _ := strings.Cut(entry, "\n")
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !strings.Contains(synopsis, "**--"+f.Name+"**") {
				t.Errorf("the manual lacks %s --%s", cmd.Name(), f.Name)
			}
		})
	}
}
