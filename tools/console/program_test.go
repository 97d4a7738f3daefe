package console

import (
	"errors"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"rolekey/internal/buildinfo"
)

// runSample runs a program whose only subcommand, "list", prints a line with a control character.
func runSample(t *testing.T, stdout, stderr io.Writer, args ...string) error {
	cmd := &cobra.Command{Use: "sample"}
	cmd.AddCommand(&cobra.Command{Use: "list", Run: func(c *cobra.Command, _ []string) { c.Println("node\x1b") }})
	PrepareProgram(cmd, NewStreams(t.Context(), strings.NewReader(""), stdout, stderr, nil), "sample (Rolekey)")
	return RunProgram(t.Context(), cmd, args)
}

func TestProgramPrintsItsVersion(t *testing.T) {
	var out strings.Builder
	err := runSample(t, &out, io.Discard, "--version")
	if want := "sample (Rolekey) " + buildinfo.Version() + "\n"; err != nil || out.String() != want {
		t.Errorf("got %q and %v, want %q", &out, err, want)
	}
}

func TestProgramWithoutCommandFails(t *testing.T) {
	var out, errs strings.Builder
	err := runSample(t, &out, &errs)

	exit, ok := errors.AsType[*ExitError](err)
	if !ok || exit.Code != ExitFailed || out.Len() > 0 || !strings.Contains(errs.String(), "list") {
		t.Errorf("got %v with the output %q and the errors %q, want exit code 1 and the help as an error", err, &out, &errs)
	}
}

func TestProgramEscapesItsOutput(t *testing.T) {
	var out strings.Builder
	if err := runSample(t, &out, io.Discard, "list"); err != nil || !strings.HasPrefix(out.String(), "node") || strings.Contains(out.String(), "\x1b") {
		t.Errorf("got %q and %v, want the line without its control character", &out, err)
	}
}

func TestProgramFailsIfItsOutputIsLost(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()

	for _, word := range []string{"list", "--help", "--version"} {
		if err := runSample(t, full, io.Discard, word); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s: got %v, want the error of the full disk", word, err)
		}
	}
}
