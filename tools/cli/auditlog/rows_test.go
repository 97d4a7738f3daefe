package auditlog

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/internal/report/audit"
)

func formatRows(lines []audit.Line, foldsRefusals bool) (texts []string) {
	for _, group := range foldLines(lines, foldsRefusals) {
		r := makeRow(group, map[string]string{"u1": "n1"})
		texts = append(texts, fmt.Sprintf("%d|%s|%s|%s|%s", r.time.Unix(), r.node, r.who, r.request, r.what))
	}
	return texts
}

func TestSimilarRefusalsShareARow(t *testing.T) {
	refusal := func(second int64, node, op string) audit.Line {
		return audit.Line{
			Time: time.Unix(second, 0), Node: node, Daemon: "noded", Act: audit.RPCRefused, Outcome: audit.Refused, Code: "forbidden",
			Op: op, PeerNode: "u1", Remote: fmt.Sprint("192.0.2.1:", 5000+second), RequestID: "r",
		}
	}
	stranger, otherCode := refusal(30, "n3", "state"), refusal(31, "n3", "state")
	stranger.PeerNode, stranger.Remote, stranger.RequestID, stranger.Count = "", "192.0.2.66:1", "", 7
	otherCode.Code = "not_in_map"
	lines := []audit.Line{
		refusal(0, "n2", "state"), refusal(1, "n2", "hooks"), refusal(2, "n2", "hooks"), stranger, otherCode,
		refusal(60, "n2", "state"), refusal(61, "n2", "state"),
	}

	want := []string{
		"0|2 nodes|2 callers||3 times: could not call noded (state) from 192.0.2.66, 192.0.2.1 (refused: forbidden); " +
			"7 earlier refused calls not logged; callers: unknown, node n1",
		"1|n2|node n1|r|2 times: could not call noded (hooks) from 192.0.2.1 (refused: forbidden)",
		"31|n3|node n1|r|could not call noded (state) from 192.0.2.1:5031 (refused: not_in_map)",
		"61|n2|node n1|r|could not call noded (state) from 192.0.2.1:5061 (refused: forbidden)",
	}
	if got := formatRows(lines, true); !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	if got := formatRows(lines, false); len(got) != len(lines) {
		t.Errorf("got %q, want a row for each refusal", got)
	}
}

func TestClosedConnectionHasOneRow(t *testing.T) {
	closed := func(second int64, node, remote string) audit.Line {
		return audit.Line{Time: time.Unix(second, 0), Node: node, Act: audit.SessionsEnded, Outcome: audit.OK, Op: "key", Person: "bob", Remote: remote}
	}
	first := closed(0, "n1", "192.0.2.7:50")
	for name, c := range map[string]struct {
		lines []audit.Line
		want  int
	}{
		"two processes":   {[]audit.Line{first, first}, 1},
		"another port":    {[]audit.Line{first, closed(0, "n1", "192.0.2.7:51"), first}, 2},
		"another node":    {[]audit.Line{first, closed(0, "n2", "192.0.2.7:50")}, 2},
		"a reused port":   {[]audit.Line{first, closed(3600, "n1", "192.0.2.7:50")}, 2},
		"without address": {[]audit.Line{closed(0, "n1", ""), closed(0, "n1", "")}, 2},
	} {
		if got := formatRows(c.lines, false); len(got) != c.want {
			t.Errorf("%s: got %q, want %d rows", name, got, c.want)
		}
	}
}
