package command

import (
	"os/exec"
	"strings"
	"testing"

	"rolekey/internal/safetext"
	"rolekey/tools/console"
	"rolekey/tools/ganeti/release"
)

func TestReleaseRefusesAnUnusableIdentity(t *testing.T) {
	for _, identity := range []string{"", t.TempDir()} {
		var out strings.Builder
		code := run(t.Context(), []string{"release", "--root", t.TempDir(), "--identity", identity}, console.NewStreams(t.Context(), strings.NewReader(""), &out, &out, nil))
		if code != console.ExitFailed || !strings.Contains(out.String(), "--identity") {
			t.Errorf("--identity %q: exit code %d: %s", identity, code, &out)
		}
	}
}

func TestReleaseNamesWhatIsOpen(t *testing.T) {
	var out strings.Builder
	a := &app{Err: &safetext.Writer{Out: &out}}
	code := a.reportError(a.reportUnreleased([]release.Open{{Node: "node2", Text: "no\nroute\x1b[2J", Remedy: "start it"}}, "AGAIN"))
	text := out.String()
	if code != console.ExitPending || !strings.Contains(text, "node2") || !strings.Contains(text, "start it") || !strings.HasSuffix(text, "  AGAIN\n") {
		t.Errorf("exit code %d: %s", code, text)
	}
	if strings.Contains(text, "\nroute") || strings.Contains(text, "\x1b") {
		t.Errorf("a node's text is not escaped: %q", text)
	}
}

func TestReleaseCommandSurvivesTheShell(t *testing.T) {
	const file = `/root/it's $HOME "x"`
	got, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s|' `+formatReleaseCommand(release.Options{Leave: true}, file)).Output()
	if want := "rolekey|ganeti|release|--identity|" + file + "|--leave|"; err != nil || string(got) != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
