package kubernetes

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	etcdUnit   = "etcd.service"
	serverUnit = "kube-apiserver.service"
)

// The ids of systemd's messages about a unit; see journalctl --list-catalog.
const (
	messageStarting = "7d4958e842da4a758f6c1cdc7b36dcc5"
	messageStarted  = "39f53479d3a045ac8e11786248231fbf"
	messageStopping = "de5b426a63be47a7b6ac3eaac82e2f6f"
	messageExited   = "98e322203f7a4ed290d09fe03c09fe15"
)

// outage lasts from the moment at which systemd begins to stop a unit, or sees it end, until the unit
// has said that it is ready. All machines have the same clock.
type outage struct {
	node       string
	begin, end time.Time // end is zero while it lasts
}

func formatSince(since time.Time) string {
	return fmt.Sprintf("--since @%d.%06d", since.Unix(), since.Nanosecond()/1000)
}

// listOutages returns the outages of a unit on some nodes, by their beginning.
func (w *world) listOutages(t *testing.T, unit string, since time.Time, nodes ...string) (list []outage) {
	t.Helper()
	for _, node := range nodes {
		journal := w.must(t, node, "journalctl --sync && journalctl -o json "+formatSince(since)+" _PID=1 UNIT="+unit)
		list = append(list, parseOutages(t, node, journal)...)
	}
	slices.SortFunc(list, func(a, b outage) int { return a.begin.Compare(b.begin) })
	return list
}

func parseOutages(t *testing.T, node, journal string) (list []outage) {
	t.Helper()
	for line := range strings.Lines(journal) {
		var entry struct {
			ID   string `json:"MESSAGE_ID"`
			Sent int64  `json:"_SOURCE_REALTIME_TIMESTAMP,string"`
		}
		check(t, json.Unmarshal([]byte(line), &entry))
		switch isDown := len(list) > 0 && list[len(list)-1].end.IsZero(); {
		case isDown && entry.ID == messageStarted:
			list[len(list)-1].end = time.UnixMicro(entry.Sent)
		case !isDown && slices.Contains([]string{messageStopping, messageExited, messageStarting}, entry.ID):
			list = append(list, outage{node: node, begin: time.UnixMicro(entry.Sent)})
		}
	}
	return list
}

// findOverlap returns an error if two outages of a sorted list meet, or one has not ended.
func findOverlap(list []outage) error {
	for i, o := range list {
		switch {
		case o.end.IsZero():
			return fmt.Errorf("%s is down since %s", o.node, o.begin)
		case i > 0 && !o.begin.After(list[i-1].end):
			return fmt.Errorf("%s went down at %s, and %s was down until %s", o.node, o.begin, list[i-1].node, list[i-1].end)
		}
	}
	return nil
}

func describeOutages(list []outage) string {
	var lengths []time.Duration
	for _, o := range list {
		lengths = append(lengths, o.end.Sub(o.begin))
	}
	if slices.Sort(lengths); len(lengths) == 0 {
		return "no restarts"
	}
	return fmt.Sprintf("%d restarts, median %.1f s, longest %.1f s", len(list), lengths[len(list)/2].Seconds(), slices.Max(lengths).Seconds())
}

// listRefusals returns a member's messages about certificates that it or the other side has refused.
// It leaves out the handshakes of the key check, which alone come from the loopback address.
func (w *world) listRefusals(t *testing.T, node string, since time.Time) string {
	t.Helper()
	return w.must(t, node, "journalctl --sync && journalctl -o cat -u etcd "+formatSince(since)+
		` | grep -E 'x509: |tls: (bad|unknown) certificate|certificate serial .* revoked' | grep -vF '"remote-addr":"127.0.0.1:' | cut -c -400`)
}

// TestOverlapIsFound: the judge of the quorum can fail.
func TestOverlapIsFound(t *testing.T) {
	parse := func(node, id string, begin, end int) []outage {
		const entry = `{"MESSAGE_ID":%q,"_SOURCE_REALTIME_TIMESTAMP":"%d"}` + "\n"
		return parseOutages(t, node, fmt.Sprintf(entry+entry+entry, id, begin, messageStarting, end-1, messageStarted, end))
	}
	first := parse("node1", messageStopping, 10, 20)
	if err := findOverlap(slices.Concat(first, parse("node2", messageStopping, 21, 30))); err != nil {
		t.Errorf("restarts in turn: %v", err)
	}
	for _, id := range []string{messageStopping, messageExited} {
		if findOverlap(slices.Concat(first, parse("node2", id, 19, 30))) == nil {
			t.Errorf("an overlap that begins with %s is not found", id)
		}
	}
}
