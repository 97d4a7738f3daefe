package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/ganeti"
)

const (
	restStart  = 5 * time.Second
	restWindow = 40 * time.Second // one period of Rolekey's beacon
)

// byDaemon is processor time, or a share of it, by the name of the process.
type byDaemon map[string]float64

// sumSides adds up Ganeti's daemons, and Rolekey's.
func (d byDaemon) sumSides() (theirs, ours float64) {
	for name, used := range d {
		if isGaneti(name) {
			theirs += used
		} else {
			ours += used
		}
	}
	return theirs, ours
}

func isGaneti(daemon string) bool { return strings.HasPrefix(daemon, "ganeti-") }

// usage is the processor time of a machine's daemons at a moment. Both are in nanoseconds.
type usage struct {
	at   float64
	used byDaemon
}

// printUsage prints the time, and then name and processor time of each daemon.
const printUsage = `set -eo pipefail
date +%s%N
pgrep -lx 'ganeti-.*|noded|masterd|rolekey' | while read -r p name; do
	cat /proc/$p/task/*/schedstat | awk -v name="$name" '{s += $1} END {printf "%s %.0f\n", name, s}'
done`

func parseUsage(text string) (u usage, err error) {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	u.used = byDaemon{}
	_, err = fmt.Sscan(lines[0], &u.at)
	for i := 1; i < len(lines) && err == nil; i++ {
		var name string
		var used float64
		_, err = fmt.Sscan(lines[i], &name, &used)
		u.used[name] += used
	}
	return u, err
}

func readUsage(t testing.TB, c *ganeti.Cluster) (all []usage) {
	for _, m := range c.Machines {
		u, err := parseUsage(ganeti.Must(t, m, printUsage))
		if theirs, _ := u.used.sumSides(); err != nil || theirs == 0 {
			t.Fatalf("read the processor time on %s: got %v, error %v", m.Name, u.used, err)
		}
		all = append(all, u)
	}
	return all
}

// measureRest returns the percentage of a core that each daemon uses on the average node.
func measureRest(t testing.TB, c *ganeti.Cluster) byDaemon {
	pause(t, restStart)
	before := readUsage(t, c)
	pause(t, restWindow)
	shares, err := computeShares(before, readUsage(t, c))
	if err != nil {
		t.Fatal(err)
	}
	return shares
}

func computeShares(before, after []usage) (byDaemon, error) {
	shares := byDaemon{}
	for i, u := range after {
		theirs, ours := u.used.sumSides()
		if theirsBefore, oursBefore := before[i].used.sumSides(); theirs < theirsBefore || ours < oursBefore {
			return nil, fmt.Errorf("a daemon of node %d has ended while the cluster was at rest", i+1)
		}
		for name, used := range u.used {
			shares[name] += (used - before[i].used[name]) * 100 / (u.at - before[i].at) / float64(len(after))
		}
	}
	return shares, nil
}

// showRest compares Rolekey with the lower of Ganeti's two figures: that of the new cluster, and that
// beside Rolekey. The second may include work that the operations and the adoption have left behind.
func showRest(t testing.TB, name string, fresh, beside byDaemon) {
	theirsFresh, _ := fresh.sumSides()
	theirs, ours := beside.sumSides()
	if ours == 0 {
		t.Fatal("no daemon of Rolekey has run")
	}
	showGanetiDaemons("idle, new cluster: ", fresh)
	showGanetiDaemons("idle, beside Rolekey: ", beside)
	showPair("idle, of one core, for each node", "%", name, []float64{min(theirsFresh, theirs)}, []float64{ours})
}

func showGanetiDaemons(window string, shares byDaemon) {
	for _, name := range slices.Sorted(maps.Keys(shares)) {
		if isGaneti(name) {
			show(window+name, "%", []float64{shares[name]})
		}
	}
	sum, _ := shares.sumSides()
	show(window+"all of Ganeti's daemons", "%", []float64{sum})
}
