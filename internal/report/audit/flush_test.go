package audit

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestFlushReportsWhetherLinesAreOnTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := errors.New("no space left on device")
		d := &disk{err: full}
		l := start(t, Config{Path: "x", open: d.open})
		began := time.Now()

		l.Write(Event{Act: MapAccepted})
		if err := l.Flush(t.Context()); !errors.Is(err, full) || !l.FindFailure().Equal(began) {
			t.Errorf("with a full disk: got %v and a failure since %s, want the error since %s", err, l.FindFailure(), began)
		}

		d.set(nil)
		if err := l.Flush(t.Context()); err != nil || !l.FindFailure().IsZero() || len(d.lines(t)) != 1 || d.synced != 1 {
			t.Errorf("afterwards: got %v, %d lines and %d syncs, want one synced line", err, len(d.lines(t)), d.synced)
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the calls waited for %s, want no wait for the next attempt", waited)
		}
	})
}

func TestHungDiskBecomesAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{hang: make(chan struct{})}
		l := start(t, Config{Path: "x", open: d.open})
		for range 1000 {
			l.Write(Event{Act: MapAccepted, After: Values{"x": strings.Repeat("x", 600)}})
		}
		if since := l.FindFailure(); !since.IsZero() {
			t.Errorf("at once: got a failure since %s, want none", since)
		}

		ctx, cancel := context.WithTimeout(t.Context(), 2*stallTime)
		defer cancel()
		if l.Flush(ctx) == nil || l.AwaitRoom(ctx) == nil || l.FindFailure().IsZero() {
			t.Error("while the disk hangs: a call succeeded, or there is no failure")
		}

		close(d.hang)
		if err := errors.Join(l.AwaitRoom(t.Context()), l.Flush(t.Context())); err != nil || !l.FindFailure().IsZero() {
			t.Errorf("afterwards: got %v and a failure since %s, want neither", err, l.FindFailure())
		}
	})
}

// logrotate renames the file and then creates the next one, which fails if the daemon was faster.
func TestRenamedFileIsKeptForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "audit.log")
		l := start(t, Config{Path: path})
		l.Write(Event{Act: MapAccepted})
		if err := errors.Join(l.Flush(t.Context()), os.Rename(path, path+".1"), l.Flush(t.Context())); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(path); err == nil {
			t.Error("the log created a file at once")
		}

		time.Sleep(2 * createTime)
		l.Write(Event{Act: MapFresh})
		if err := l.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := decode(t, readFile(t, path)); len(got) != 2 || got[0].Act != LogContinued || got[1].Act != MapFresh {
			t.Errorf("got %+v, want log_continued and the new event", got)
		}
	})
}

func TestValuesAreCutOnlyIfTheLineIsTooLong(t *testing.T) {
	for size, wantCut := range map[int]bool{MaxLine / 2: false, MaxLine: true} {
		l := New(Config{Path: "x"})
		l.Write(Event{Act: ChangeCommitted, After: Values{"tags": strings.Repeat("x", size)}, Caller: Caller{Reason: strings.Repeat("é", 200)}})

		got := decode(t, string(l.lines[0]))[0]
		if got.Cut != wantCut || (len(got.After["tags"]) < size) != wantCut || len(got.Reason) != MaxText {
			t.Errorf("%d bytes: got cut %v, %d bytes and a reason of %d; want cut %v", size, got.Cut, len(got.After["tags"]), len(got.Reason), wantCut)
		}
	}
}
