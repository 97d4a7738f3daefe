package console

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/slack"
	"rolekey/tools/console/termtest"
)

func TestLentTerminalHasNoStatusLine(t *testing.T) {
	var b bytes.Buffer
	s := NewTerminal(&b, func() int { return 60 })
	defer s.ClearStatus()
	wantScreen := func(want string) {
		t.Helper()
		if got := strings.Join(termtest.Render(b.String(), 60), "|"); got != want {
			t.Errorf("got the screen %q, want %q", got, want)
		}
	}

	s.SetStatus("Job 1: waiting for a lock")
	reclaim := LendTerminal()
	b.WriteString("PIN: ")
	s.SetStatus("Job 1: running")
	wantScreen("PIN:")

	b.WriteString("\n")
	reclaim()
	reclaim()
	wantScreen("PIN:|Job 1: running")

	reclaim = LendTerminal()
	s.ClearStatus()
	reclaim()
	wantScreen("PIN:|")
}

func TestTimeAtAPromptDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bytes.Buffer
		stop := NewTerminal(&b, func() int { return 60 }).ShowWait("node2")
		ctx, cancel := WithPatience(t.Context(), 3*time.Second)
		defer cancel()

		reclaim := LendTerminal()
		time.Sleep(time.Minute)
		reclaim()
		began := time.Now()

		<-ctx.Done()
		stop()
		if got, want := time.Since(began), slack.Add(3*time.Second); got != want || !errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
			t.Errorf("got %v after %s, want a timeout after %s", context.Cause(ctx), got, want)
		}
		if got, want := b.String(), "\rWaiting for node2: 1 s\r"; !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q first", got, want)
		}
	})
}
