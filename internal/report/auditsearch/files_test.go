package auditsearch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"rolekey/internal/report/audit"
)

func TestNamesOfRotatedFiles(t *testing.T) {
	a, b, c, d := login(0, "a"), login(7, "b"), login(14, "c"), login(21, "d")
	for name, test := range map[string]struct {
		files map[string]string
		want  string
	}{
		"numbers":             {map[string]string{".3.gz": a, ".2.gz": b, ".1": c, "": d}, "a b c d"},
		"dateext":             {map[string]string{"-20270108.gz": a, "-20270115.gz": b, "-20270122": c, "": d}, "a b c d"},
		"dateformat":          {map[string]string{".2027-01-08.gz": a, ".2027-01-15": b, "": c}, "a b c"},
		"numbers, then dates": {map[string]string{".2.gz": a, ".1": b, "-20270122": c, "": d}, "a b c d"},
		"dates, then numbers": {map[string]string{"-20270108.gz": a, ".2.gz": b, ".1": c, "": d}, "a b c d"},
		"start 0":             {map[string]string{".1.gz": a, ".0": b, "": c}, "a b c"},
		"empty current file":  {map[string]string{".1": a, "": ""}, "a"},
		"same number":         {map[string]string{".1.gz": b, ".1": a, "": c}, "a b c"},
		"other files":         {map[string]string{"": a, ".bak": b, "~": c, "ger.1": d}, "a"},
		"missing numbers":     {map[string]string{".4.gz": a, ".1": c, "": d}, "a c d [files-missing 2]"},
		"no current file":     {map[string]string{".1": a}, "a [files-missing 1]"},
		"other compressors":   {map[string]string{".3.xz": "\xfd7zXZ\n", ".2.zst": "(\xb5/\xfd", ".1": c, "": d}, "c d [unreadable 2]"},
		"addextension":        {map[string]string{".2.old.gz": a, ".1.old": b, "": c}, "a b c"},
		"no files":            {nil, "[starts-late 0]"},
	} {
		t.Run(name, func(t *testing.T) { checkSearch(t, newLog(t, test.files), during(0, 30), test.want) })
	}
}

func TestNumberBeforeTheLogsExtension(t *testing.T) {
	log := newLog(t, map[string]string{"": login(14, "c")})
	stem := Log{Path: strings.TrimSuffix(log.Path, ".log")}
	writeFiles(t, stem, map[string]string{".2.log.gz": login(0, "a"), ".1.log": login(7, "b"), ".3": login(1, "x"), ".3.txt": login(1, "x")})
	checkSearch(t, log, during(0, 30), "a b c")
}

func TestOldDefectsDoNotAffectARecentPeriod(t *testing.T) {
	log := newLog(t, map[string]string{".5.xz": "", ".3.gz": login(0, "a"), ".2.xz": "", ".1": login(14, "c") + "{\n" + login(15, "d"), "": login(21, "e")})
	checkSearch(t, log, during(21, 22), "e")
}

// TestEveryStepOfARotation searches after each step of logrotate, and in files that were opened before it.
func TestEveryStepOfARotation(t *testing.T) {
	b := login(7, "b")
	log := newLog(t, map[string]string{".2.gz": login(0, "a"), ".1": b, "": login(14, "c")})
	write := func(suffix string, text []byte) func() error {
		return func() error { return os.WriteFile(log.Path+suffix, text, 0o600) }
	}
	rename := func(from, to string) func() error {
		return func() error { return os.Rename(log.Path+from, log.Path+to) }
	}

	r := newReader()
	opened, err := openLog(t.Context(), log, r)
	must(t, err)
	defer closeFiles(opened...)

	packed := compress(b)
	for i, step := range []func() error{
		write(".1.gz", nil), write(".1.gz", packed[:20]), write(".1.gz", packed[:len(packed)-4]), write(".1.gz", packed),
		func() error { return os.Remove(log.Path + ".1") },
		rename(".2.gz", ".3.gz"), rename(".1.gz", ".2.gz"), rename("", ".1"), write("", nil),
	} {
		must(t, step())
		found, err := Search(t.Context(), []Log{log}, during(0, 30))
		must(t, err)
		if got := listTargets(t, found.Events); got != "a b c" || strings.Contains(listGaps(found.Gaps), string(Unreadable)) {
			t.Errorf("after step %d: got %q and the gaps %v, want a b c", i, got, found.Gaps)
		}
	}

	s := newSearch(during(0, 30))
	for i := range opened {
		must(t, r.readEvents(t.Context(), opened, i, s))
	}
	if events := s.found.list(); listTargets(t, events) != "a b c" || len(s.gaps) > 0 {
		t.Errorf("the files opened before the rotation have %q and the gaps %v, want a b c", listTargets(t, events), s.gaps)
	}
}

func TestRotationWhileFilesAreOpened(t *testing.T) {
	const count = 12
	for range 50 {
		files, want := map[string]string{"": login(count, "x")}, strings.Repeat("x ", count)+"x"
		for n := 1; n <= count; n++ {
			files[fmt.Sprint(".", n)] = login(float64(count-n), "x")
		}
		log := newLog(t, files)

		done := make(chan error)
		go func() {
			var err error
			for n := count; n > 0; n-- {
				err = errors.Join(err, os.Rename(fmt.Sprint(log.Path, ".", n), fmt.Sprint(log.Path, ".", n+1)))
			}
			done <- errors.Join(err, os.Rename(log.Path, log.Path+".1"))
		}()

		r, err := Search(t.Context(), []Log{log}, during(0, 30))
		must(t, errors.Join(err, <-done))
		if got := listTargets(t, r.Events); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func TestTruncationDuringASearchIsReported(t *testing.T) {
	log, r := newLog(t, map[string]string{"": login(0, "a")}), newReader()
	files, err := openLog(t.Context(), log, r)
	must(t, err)
	defer closeFiles(files...)
	must(t, os.Truncate(log.Path, 0))

	s := newSearch(during(0, 30))
	must(t, r.readEvents(t.Context(), files, 0, s))
	if got := listGaps(s.gaps); got != " [unreadable 1]" {
		t.Errorf("got the gaps %q, want an unreadable file", got)
	}
}

func TestFilesThatCannotBeRead(t *testing.T) {
	other := newLog(t, map[string]string{".gz": login(8, "secret")}).Path + ".gz"
	packed := compress(login(7, "b"))
	for name, test := range map[string]struct {
		create func(path string) error
		want   string
	}{
		"link":      {func(p string) error { return os.Symlink(other, p) }, "a c"},
		"FIFO":      {func(p string) error { return syscall.Mkfifo(p, 0o600) }, "a c"},
		"directory": {func(p string) error { return os.Mkdir(p, 0o700) }, "a c"},
		"empty":     {func(p string) error { return os.WriteFile(p, nil, 0o600) }, "a c"},
		"not gzip":  {func(p string) error { return os.WriteFile(p, []byte(login(7, "b")), 0o600) }, "a c"},
		"truncated": {func(p string) error { return os.WriteFile(p, packed[:len(packed)-4], 0o600) }, "a b c"},
	} {
		t.Run(name, func(t *testing.T) {
			log := newLog(t, map[string]string{".2.gz": login(0, "a"), "": login(14, "c")})
			must(t, test.create(log.Path+".1.gz"))
			checkSearch(t, log, during(0, 30), test.want+" [unreadable 1]")
		})
	}
}

func TestDamagedLines(t *testing.T) {
	whole := format(audit.Line{Time: at(1), Act: audit.SSHLogin, After: audit.Values{"key": "k"}, Count: 1})
	damaged := []string{"", "null", "{}", "[1]", "\x00\x00", `{"time":"2027-01-02T00:00:00Z"}`, strings.Repeat("x", audit.MaxLine), strings.Repeat("x", 3*bufferSize)}
	for n := 1; n < len(whole)-1; n++ {
		damaged = append(damaged, whole[:n])
	}
	log := newLog(t, map[string]string{"": login(0, "a") + strings.Join(damaged, "\n") + "\n" + login(2, "b") + login(5, "c") + whole[:30]})

	gap := fmt.Sprintf("[lines-damaged %d]", len(damaged))
	checkSearch(t, log, during(0, 30), "a b c "+gap)
	checkSearch(t, log, during(3, 30), "c")

	q := during(0, 30)
	q.Person = "nobody"
	checkSearch(t, log, q, "[unknown-keys 3] "+gap)

	checkSearch(t, newLog(t, map[string]string{".1": login(0, "a") + whole[:30], "": strings.TrimSpace(login(2, "b"))}), during(0, 30), "a b [lines-damaged 1]")
}

// countedContext is canceled after a number of checks.
type countedContext struct {
	context.Context
	cancel func()
	left   *int
}

func (c countedContext) Err() error {
	if *c.left--; *c.left < 0 {
		c.cancel()
	}
	return c.Context.Err()
}

func TestEndlessFileStopsWithItsContext(t *testing.T) {
	log := newLog(t, map[string]string{"": login(0, "a")})
	must(t, os.Truncate(log.Path, 1<<40))

	for name, run := range map[string]func(ctx context.Context) error{
		"Search":     func(ctx context.Context) error { _, err := Search(ctx, []Log{log}, during(0, 1)); return err },
		"ListAccess": func(ctx context.Context) error { _, err := ListAccess(ctx, log, at(0)); return err },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		if err := run(countedContext{ctx, cancel, new(100)}); !errors.Is(err, context.Canceled) {
			t.Errorf("%s returned %v, want the error of the context", name, err)
		}
		cancel()
	}
}

func TestADayNeedsFewFiles(t *testing.T) {
	files := map[string]string{"": login(364, "")}
	for n := 1; n <= 52; n++ {
		files[fmt.Sprintf(".%d.gz", n)] = login(float64(364-7*n), "")
	}
	opened, err := openLog(t.Context(), newLog(t, files), newReader())
	must(t, err)
	defer closeFiles(opened...)

	for day := range 370 {
		needed := 0
		for _, f := range opened {
			if f.mayCover(period{at(float64(day)), at(float64(day + 1))}) {
				needed++
			}
		}
		if needed < 1 || needed > 5 {
			t.Errorf("day %d needs %d files, want 1 to 5", day, needed)
		}
	}
}

func TestClockThatWasAheadUntilRecently(t *testing.T) {
	large := strings.Repeat(login(107, "c"), 1000)
	log := newLog(t, map[string]string{".2": login(0, "a"), ".1": login(100, "b"), "": large + login(20, "d")})
	checkSearch(t, log, during(20, 21), "d")
}

func TestWrongDateInASmallFile(t *testing.T) {
	log := newLog(t, map[string]string{".3": login(0, "a") + login(90, "x") + login(1, "a"), ".2": login(7, "b"), ".1": login(14, "c"), "": login(21, "d")})
	checkSearch(t, log, during(90, 91), "x")
}
