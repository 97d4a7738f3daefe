package console

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestOnlyYesConfirms(t *testing.T) {
	const prompt = "Go on?\ny/[n]: "
	for _, c := range []struct {
		typed   string
		want    bool
		printed string
	}{
		{"y\n", true, prompt},
		{" YES \r\n", true, prompt},
		{"yes", true, prompt + "\n"},
		{"yesterday\n", false, prompt},
		{"n\ny\n", false, prompt},
		{"\n", false, prompt},
		{"", false, prompt + "\n"},
	} {
		var out strings.Builder
		if got := AskQuestion(strings.NewReader(c.typed), &out, "Go on?"); got != c.want || out.String() != c.printed {
			t.Errorf("%q: got %t after %q, want %t after %q", c.typed, got, out.String(), c.want, c.printed)
		}
	}
}

func TestInterruptedAnswerIsNo(t *testing.T) {
	in := io.MultiReader(strings.NewReader("y"), iotest.ErrReader(io.ErrClosedPipe))
	if AskQuestion(in, io.Discard, "Go on?") {
		t.Error("an answer that could not be read completely counts as yes")
	}
}
