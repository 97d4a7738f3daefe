package logins

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"rolekey/noded/sshdtest"
)

// TestAwait: Await waits only for the logins that the first look finds, so a steady
// stream of new logins does not prolong it.
func TestAwait(t *testing.T) {
	looks := 0
	settled, err := await(t.Context(), patience, func() (map[string]bool, error) {
		looks++
		found := map[string]bool{fmt.Sprint("login ", looks): true}
		if looks < 4 {
			found["old"] = true
		}
		return found, nil
	})
	if !settled || err != nil || looks != 4 {
		t.Errorf("%v, %v after %d looks", settled, err, looks)
	}
	for _, wait := range []time.Duration{-time.Second, 0, 3 * pollInterval} {
		settled, err = await(t.Context(), wait, func() (map[string]bool, error) { return map[string]bool{"old": true}, nil })
		if settled || err != nil {
			t.Errorf("within %s: %v, %v", wait, settled, err)
		}
	}
	blind := errors.New("nothing can be seen")
	if settled, err = await(t.Context(), patience, func() (map[string]bool, error) { return nil, blind }); settled || !errors.Is(err, blind) {
		t.Errorf("%v, %v", settled, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	settled, err = await(ctx, patience, func() (map[string]bool, error) { cancel(); return map[string]bool{"old": true}, nil })
	if settled || !errors.Is(err, context.Canceled) {
		t.Errorf("%v, %v", settled, err)
	}
}

// TestAwaitIgnoresLaterLogins: with a real sshd, too, the wait ends with the last login that was
// under way, although a later one from the same address is undecided.
func TestAwaitIgnoresLaterLogins(t *testing.T) {
	d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "key")
	s := cleanerOf(t, d)
	earlier := tcp(t, candidateAt, d.Addr.String())
	s.wants(t, "the earlier one", 1)
	looks := 0
	settled, err := await(t.Context(), patience, func() (map[string]bool, error) {
		switch looks++; looks {
		case 2:
			tcp(t, candidateAt, d.Addr.String())
			s.wants(t, "both", 2)
		case 3:
			earlier.Close()
		}
		return s.Undecided(t.Context(), candidates)
	})
	if !settled || err != nil || looks < 3 {
		t.Errorf("%v, %v after %d looks", settled, err, looks)
	}
	s.wants(t, "the later one", 1)
}
