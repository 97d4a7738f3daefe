package gossip

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/hashicorp/memberlist"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
)

// listRounds returns the number of copies in each remaining round of the announcer.
func listRounds(o *announcer, members int) (rounds []int) {
	for {
		_, copies := o.reserveRound(members)
		if copies == 0 {
			return rounds
		}
		rounds = append(rounds, copies)
	}
}

func TestRoundsGrowWithTheCluster(t *testing.T) {
	for members, want := range map[int][]int{
		0:    nil,
		1:    nil,
		2:    slices.Repeat([]int{1}, 8),
		9:    {3, 3, 2},
		10:   {3, 3, 3, 3, 3, 1},
		4096: append(slices.Repeat([]int{3}, 10), 2),
	} {
		if got := listRounds(new(announcer), members); !slices.Equal(got, want) {
			t.Errorf("%d members: got rounds of %v copies, want %v", members, got, want)
		}
	}
}

func TestOnlyNewerAnnouncementRestartsRounds(t *testing.T) {
	o := &announcer{offered: make(chan struct{}, 1)}
	older := announcement{beacon: candmap.Beacon{Epoch: 1, Version: 1}, msg: []byte("older")}
	newer := announcement{beacon: candmap.Beacon{Epoch: 1, Version: 2}, msg: []byte("newer")}

	o.offer(older)
	o.reserveRound(9)
	o.offer(newer)
	if msg, _ := o.reserveRound(9); string(msg) != "newer" {
		t.Errorf("the round sends %q, want the newer announcement", msg)
	}

	o.offer(older)
	o.offer(newer)
	if got, want := listRounds(o, 9), []int{3, 2}; !slices.Equal(got, want) {
		t.Errorf("got remaining rounds of %v copies, want %v", got, want)
	}
}

// Node 1 chooses among the live nodes 2 to 7. Node 8 is gone.
func TestChooseAlive(t *testing.T) {
	var m members
	m.init()
	for n := 1; n <= 8; n++ {
		m.set(&memberlist.Node{Name: ct.NodeID(n).String(), Addr: ct.Addr(n).AsSlice()}, StateAlive)
	}
	m.set(&memberlist.Node{Name: ct.NodeID(8).String(), Addr: ct.Addr(8).AsSlice()}, StateGone)

	times := map[netip.Addr]int{}
	for range 2000 {
		chosen := m.chooseAlive(3, ct.NodeID(1))
		slices.SortFunc(chosen, netip.AddrPort.Compare)
		if len(slices.Compact(chosen)) != 3 {
			t.Fatalf("chose %v, want three different members", chosen)
		}
		for _, at := range chosen {
			times[at.Addr()]++
		}
	}

	// The margin is nine standard deviations.
	for n := 2; n <= 7; n++ {
		if got := times[ct.Addr(n)]; got < 800 || got > 1200 {
			t.Errorf("node %d was chosen %d times, want about 1000", n, got)
		}
	}
	if len(times) != 6 {
		t.Errorf("chose %v, want only the nodes 2 to 7", times)
	}
}
