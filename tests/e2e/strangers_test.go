package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"rolekey/internal/paths"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/suite"
)

// TestStrangersFillNothing: whoever has no login can fill neither the audit log of a
// candidate nor the memory of noded, and the log says how much there was.
func TestStrangersFillNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master := w.FindMaster()
	n := w.FindNode(master)
	const calls = 3000
	log := paths.Layout{Root: n.Root}.MasterdAudit()
	from := fileSize(t, log)
	w.script(master, fmt.Sprintf(`curl -sk 'https://%s:5080/x[1-%d]' -o /dev/null`, n.Address, calls))
	w.WaitUntil("the log tells of all calls", func(context.Context) error {
		lines, told := refusalsIn(t, log, from)
		if lines > calls/10 {
			t.Fatalf("%d lines of %d calls", lines, calls)
		}
		if told < calls {
			return fmt.Errorf("%d lines tell of %d calls", lines, told)
		}
		return nil
	})

	before, err := kit.RSS(n.PIDs.Noded)
	w.Check(err)
	w.script(master, fmt.Sprintf(`for i in 1 2 3 4 5 6 7 8; do
head -c 20000000 /dev/zero | tr '\0' ' ' | curl -sk -T - -H 'Expect:' https://%s:1811/v1/map -o /dev/null &
done; wait`, n.Address))
	after, err := kit.RSS(n.PIDs.Noded)
	w.Check(err)
	if grown := (after - before) >> 20; grown > 15 { // 10, and what the collector had not collected yet
		t.Errorf("noded grew by %d MiB", grown)
	}
	w.VerifyCluster()
}

func fileSize(t *testing.T, path string) int64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// refusalsIn counts the lines about refused calls of RAPI, and how many calls they
// tell of.
func refusalsIn(t *testing.T, path string, from int64) (lines, told int64) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.Seek(from, 0); err != nil {
		t.Fatal(err)
	}
	for text := bufio.NewReader(f); ; {
		line, err := text.ReadBytes('\n')
		if errors.Is(err, io.EOF) { // the last line may be half written
			return lines, told
		}
		var l struct {
			Act, Outcome string
			Count        int64
		}
		if err := errors.Join(err, json.Unmarshal(line, &l)); err != nil {
			t.Fatal(err)
		}
		if l.Act == "lines_left_out" {
			told += l.Count
		} else if l.Act == "rapi_called" && l.Outcome == "refused" {
			lines, told = lines+1, told+1+l.Count
		}
	}
}

func rss(t *testing.T, pid int) int64 {
	t.Helper()
	n, err := kit.RSS(pid)
	if err != nil {
		t.Fatal(err)
	}
	return n
}
