package restarts

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// simulation runs nodes that follow the protocol, with faults in between.
type simulation struct {
	*world
	t       *testing.T
	random  func(n int) int
	units   [5]simulatedUnit // by node, from 1
	history []string
	changes int64
	waived  bool // by root, at some time
}

type simulatedUnit struct {
	due             int64     // 0: not
	began           time.Time // of the restart; zero: none runs
	down            bool      // the restart has stopped the process
	stopped, silent bool
}

func (s *simulation) publish() {
	for i := 1; i <= 4; i++ {
		u, status := s.units[i], done
		if u.due != 0 {
			status = makeDue(u.due)
		}
		switch {
		case u.silent:
			status = Status{}
		case u.stopped:
			status = stopped
		case u.down:
			status.State = rpc.ServiceStarting
		}
		s.set(i, status)
	}
}

// request lets node i ask for a restart permit, and checks a granted permit against the real state of the
// other nodes.
func (s *simulation) request(i int, urgent, lost bool) {
	u := &s.units[i]
	if u.due == 0 || !u.began.IsZero() || u.stopped || u.silent {
		return
	}
	s.publish()
	if !s.ask(Request{Node: statetest.ID(i), Urgent: urgent}).Granted || lost {
		return
	}
	for j, other := range s.units {
		if !other.began.IsZero() || (other.stopped || other.silent) && !urgent && !s.waived {
			s.t.Fatalf("node %d got the turn, and node %d is %+v, after:\n%s", i, j, other, strings.Join(s.history, "\n"))
		}
	}
	u.began = s.Now
}

func (s *simulation) advance(i int) {
	switch u := &s.units[i]; {
	case u.down:
		u.due, u.began, u.down = 0, time.Time{}, false
	case !u.began.IsZero():
		u.down = true
	}
}

func (s *simulation) step() {
	i, kind := 1+s.random(4), s.random(20)
	s.history = append(s.history, fmt.Sprintf("step %d on node %d", kind, i))
	switch u := &s.units[i]; {
	case kind < 7:
		s.request(i, kind == 0, kind == 1)
	case kind < 11:
		s.advance(i)
	case kind < 14 && i != 4 && u.due == 0 && !u.stopped:
		s.changes++
		u.due = s.changes
	case kind == 14:
		*u = simulatedUnit{stopped: true, silent: u.silent}
	case kind == 15:
		u.silent = true
	case kind == 16 || kind == 17:
		u.stopped, u.silent = false, false
	case kind == 18 && s.random(8) == 0:
		s.publish()
		s.allow()
		s.waived = true
	case kind == 19:
		s.Now = s.Now.Add(time.Duration(s.random(int(PermitLimit/time.Second)*2)) * time.Second)
	}
	for i := range s.units { // systemd ends every restart within the limit
		for u := &s.units[i]; !u.began.IsZero() && s.Now.Sub(u.began) > PermitLimit-5*time.Second; {
			s.advance(i)
		}
	}
}

// FuzzTurns: no two nodes restart at once, whatever is urgent or overridden, and none restarts
// without a waiver while another is down. When the faults end, every due restart takes place.
func FuzzTurns(f *testing.F) {
	for seed := range uint64(150) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		s := &simulation{world: newWorld(t), t: t, random: rand.New(rand.NewPCG(seed, 1)).IntN}
		for range 300 {
			s.step()
		}
		for range 12 {
			for i := 1; i <= 4; i++ {
				s.units[i].stopped, s.units[i].silent = false, false
				s.advance(i)
				s.request(i, false, false)
			}
		}
		if slices.ContainsFunc(s.units[:], func(u simulatedUnit) bool { return u.due != 0 }) {
			t.Errorf("restarts remain: %+v", s.units)
		}
	})
}
