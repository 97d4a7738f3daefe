package scale

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"rolekey/masterd/state"
	"rolekey/tests/harness/suite"
)

//testsum:norace thousands of goroutines in virtual time can crash the detector

// seed decides which packets are lost.
const seed = 1

// losses are the shares of lost packets that are measured.
var losses = []float64{0, 0.01, 0.1}

// gossips is the largest cluster whose light nodes gossip. Each of them tells the others about every
// member, so the memory and the time of the simulation grow with the square of the size.
const gossips = 1000

// scopedNodes is the size of the cluster in which people are removed.
const scopedNodes = 1000

// TestScale revokes a role in a cluster of 100 nodes whose network loses packets. It checks what
// does not depend on the machine. Larger clusters need a little more for each node.
func TestScale(t *testing.T) {
	suite.Require(t, suite.Slow)
	var r Results
	r.measurePush(t, 100, []float64{0.01})
	got, size := r.Revocations[0], r.Sizes[0]
	for _, c := range []struct {
		what      string
		got, most float64
	}{
		{"seconds until the last node refuses", got.Last, 3},
		{"packets of a node", got.Packets, 40},
		{"bytes of a node", got.Bytes, 25_000},
		{"bytes of the map", float64(size.Map), 3_000},
		{"bytes of the roster for each node", float64(size.Roster) / 100, 1_000},
		{"bytes of the state for each node", float64(size.State) / 100, 5_000},
	} {
		if c.got > c.most || c.got <= 0 {
			t.Errorf("%s: %.3f, want at most %.0f", c.what, c.got, c.most)
		}
	}
}

// TestGossip checks the measurement of gossip in a small cluster. A new gossip key must not delay a
// revocation that depends on gossip.
func TestGossip(t *testing.T) {
	suite.Require(t, suite.Systems)
	var r Results
	r.measureGossip(t, 24, nil)

	got := r.Gossip[0]
	if got.RestBytes <= 0 || got.RestBytes > 2000 || got.NewKeyLast <= 0 || got.NewKeyLast > 5 {
		t.Errorf("%s; want at most 2 KB/s at rest, and at most 5 s", got)
	}
}

// readSizes returns the sizes of clusters in a variable of the environment, or skips the test.
func readSizes(t *testing.T, variable string) (sizes []int) {
	t.Helper()
	for text := range strings.FieldsSeq(os.Getenv(variable)) {
		size, err := strconv.Atoi(text)
		if err != nil || size < 1 {
			t.Fatalf("size %q: want a whole number above 0", text)
		}
		sizes = append(sizes, size)
	}
	if len(sizes) == 0 {
		t.Skip("make scale runs it")
	}
	return sizes
}

// TestMeasure measures clusters of the sizes in ROLEKEY_SCALE, and writes the results to the
// file in ROLEKEY_SCALE_FILE. What the file says of other sizes stays.
func TestMeasure(t *testing.T) {
	sizes := readSizes(t, "ROLEKEY_SCALE")
	var all Results
	all.read(t)
	for _, size := range sizes {
		all.measurePush(t, size, losses)
		if size <= gossips {
			all.measureGossip(t, size, losses)
		}
		if size == scopedNodes {
			all.measureRemovals(t, size, losses)
		}
	}
}

// TestScopedRemoval removes a person from a map at its limits, in a small cluster.
func TestScopedRemoval(t *testing.T) {
	suite.Require(t, suite.Slow)
	var r Results
	r.measureRemovals(t, 40, []float64{0.01})
	if got := r.Removals[0]; got.Last <= 0 || got.Last > 3 || got.Map < state.MaxPeopleKeys {
		t.Errorf("%s; want a full map, and at most 3 s", got)
	}
}

func (r *Results) measureRemovals(t *testing.T, size int, losses []float64) {
	t.Helper()
	out := newOutside()
	defer out.close()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, fleetOptions{size: size, scoped: true})
		f.out, r.Removals = out, nil
		for i, loss := range losses {
			got := f.measureRemoval(makePersonName(i*state.MaxScopes), loss, seed)
			t.Log(got)
			r.Removals = append(r.Removals, got)
			r.write(t)
		}
	})
}

// measurePush measures a cluster whose light nodes do not gossip.
func (r *Results) measurePush(t *testing.T, size int, losses []float64) {
	t.Helper()
	out := newOutside()
	defer out.close()

	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, fleetOptions{size: size})
		f.out = out
		r.measureRevocations(f, byPush, losses)

		s := f.size()
		t.Log(s)
		r.Sizes = append(slices.DeleteFunc(r.Sizes, func(old Size) bool { return old.Nodes == s.Nodes }), s)
		r.write(t)
	})
}

// measureGossip measures a cluster in which all nodes gossip.
func (r *Results) measureGossip(t *testing.T, size int, losses []float64) {
	t.Helper()
	out := newOutside()
	defer out.close()

	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, fleetOptions{size: size, gossips: true})
		f.out = out

		g := Gossip{Nodes: size}
		g.RestPackets, g.RestBytes = f.measureTraffic(restWindow)
		r.measureRevocations(f, byGossip, losses)
		r.measureRevocations(f, byBoth, losses)
		f.measureNewKey(&g)

		t.Log(g)
		r.Gossip = append(slices.DeleteFunc(r.Gossip, func(old Gossip) bool { return old.Nodes == size }), g)
		r.write(t)
	})
}

// measureRevocations measures one demotion for each share of lost packets.
func (r *Results) measureRevocations(f *fleet, way string, losses []float64) {
	f.t.Helper()
	for _, loss := range losses {
		got := f.revocation(way, loss, seed)
		f.t.Log(got)

		r.Revocations = slices.DeleteFunc(r.Revocations, func(old Revocation) bool {
			return old.Nodes == got.Nodes && old.Way == got.Way && old.Loss == got.Loss
		})
		r.Revocations = append(r.Revocations, got)
		r.write(f.t)
	}
}

// read reads the results of earlier runs, if there are any.
func (r *Results) read(t *testing.T) {
	t.Helper()
	text, err := os.ReadFile(os.Getenv("ROLEKEY_SCALE_FILE"))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		err = json.Unmarshal(text, r)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// write writes what is known so far, if somebody wants a file.
func (r *Results) write(t *testing.T) {
	t.Helper()
	file := os.Getenv("ROLEKEY_SCALE_FILE")
	if file == "" {
		return
	}
	slices.SortFunc(r.Revocations, func(a, b Revocation) int {
		return cmp.Or(cmp.Compare(a.Nodes, b.Nodes), slices.Index(ways, a.Way)-slices.Index(ways, b.Way), cmp.Compare(a.Loss, b.Loss))
	})
	slices.SortFunc(r.Sizes, func(a, b Size) int { return a.Nodes - b.Nodes })
	slices.SortFunc(r.Gossip, func(a, b Gossip) int { return a.Nodes - b.Nodes })
	text, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = os.WriteFile(file, append(text, '\n'), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
