package access

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/rpc"
)

// itemName matches the accounts and processes of drawReport.
var itemName = regexp.MustCompile(`item\d+`)

func listItems(text string) []string {
	return slices.Compact(slices.Sorted(slices.Values(itemName.FindAllString(text, -1))))
}

func drawReport(random *rand.Rand, node int) rpc.AccessReport {
	r := rpc.AccessReport{Search: &rpc.KeySearch{}}
	for i := range random.IntN(1 << random.IntN(7)) {
		name, key := fmt.Sprint("item", 100*node+i), makeFingerprint([]string{"bob", "carol"}[random.IntN(2)])
		connection := rpc.AccountKey{Account: name, Key: key, Privilege: []string{"", "sudo"}[random.IntN(2)]}
		line := connection
		line.File = "/keys"
		switch random.IntN(3) {
		case 0:
			r.Logins.Leftovers = append(r.Logins.Leftovers, rpc.Leftover{Session: fmt.Sprint(i), Key: key, Processes: []rpc.LeftoverProcess{{Name: name, PID: 2}}})
		case 1:
			r.Search.Accounts = append(r.Search.Accounts, line)
		default:
			r.Search.Accounts = append(r.Search.Accounts, line, connection)
		}
	}
	return r
}

// listCovered returns the accounts and processes that these IDs take off the list.
func listCovered(list remaining.List, ids []string) []string {
	var covered []string
	for _, e := range list {
		isWhole := slices.Contains(ids, e.ID)
		if isWhole {
			covered = append(covered, e.Detail)
		}
		for cause, detail := range e.CauseDetails {
			if isWhole || slices.Contains(ids, cause) {
				covered = append(covered, detail)
			}
		}
	}
	return listItems(strings.Join(covered, " "))
}

func TestDismissalCoversTheLinesAboveIt(t *testing.T) {
	w := newWorld(t, cluster.MinFeatureLevel)
	w.give("carol")
	w.take("bob")
	w.take("carol")
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		for node := 1; node <= 4; node++ {
			w.report(node, drawReport(random, node))
		}
		list := w.list()
		all := list.ListFindings()
		for _, shown := range []finding.List{all, all.GroupByCause(), all.Shorten(512 << random.IntN(6)), all[:len(all)/2]} {
			for _, f := range shown.GroupByCause() {
				text := strings.Join(finding.Reader{}.FormatLines(f), "\n")
				_, ids, hasCommand := strings.Cut(text, finding.DismissCommand)
				ids, _, _ = strings.Cut(ids, "\n")
				covered, above := listCovered(list, strings.Fields(ids)), listItems(strings.Join(f.ListDetails(), " "))
				if hasCommand && !slices.Equal(covered, above) {
					t.Fatalf("seed %d: the command covers %v:\n%s", seed, covered, text)
				}
				if !hasCommand && len(above) > 0 && !strings.Contains(text, "remaining --entries") {
					t.Fatalf("seed %d: no way to dismiss:\n%s", seed, text)
				}
			}
		}
	}
}

func TestAdviceForAccountEndsItsSessions(t *testing.T) {
	for account, wantsCommand := range map[string]bool{"bob": true, "root": false, "-x": false, "0": false, "a;b": false} {
		w := newWorld(t, cluster.MinFeatureLevel)
		w.takeWith("bob", reportSearch(rpc.KeySearch{Accounts: []rpc.AccountKey{{Account: account, Key: makeFingerprint("bob"), File: "/f", Privilege: "sudo"}}}))
		if e := w.list()[0]; e.Severity != remaining.Waiting || strings.Contains(e.Remedy, "loginctl terminate-user "+account) != wantsCommand {
			t.Errorf("%s: %+v", account, e)
		}
	}
}
