package sshfiles

import (
	"testing"
	"testing/synctest"
	"time"

	"rolekey/internal/task"
)

// TestCalm: whoever rewrites a file all the time is answered every five seconds,
// and a file in the middle of a change is left alone for a moment.
func TestCalm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events := make(chan struct{}, 1)
		c := newDebouncer(events)
		wait := func() time.Duration {
			began := time.Now()
			if _, err := c.wait(t.Context(), round, nil); err != nil {
				t.Fatal(err)
			}
			return time.Since(began)
		}
		if got := wait(); got != round {
			t.Errorf("nothing happens: %s", got)
		}
		task.Poke(events)
		if got := wait(); got != quietFor {
			t.Errorf("one event: %s", got)
		}
		for range 10 { // our own changes are events as well, and cost nothing
			task.Poke(events)
			if got := wait(); got != quietFor {
				t.Errorf("nothing to put right: %s", got)
			}
		}
		answers, end := 0, time.Now().Add(10*time.Minute)
		for time.Now().Before(end) {
			task.Poke(events) // as soon as it was answered
			wait()
			c.answered() // there was something to put right
			answers++
		}
		if answers < 100 || answers > 125 {
			t.Errorf("%d answers within ten minutes", answers)
		}
		// Events without end.
		tick := time.NewTicker(quietFor / 2)
		defer tick.Stop()
		c = newDebouncer(tickEvents(t, tick))
		if got := wait(); got > quietMost+quietFor {
			t.Errorf("events without end: %s", got)
		}
	})
}

// TestCalmPassesNews: noded's own writes are events, too. News about its keys does not wait until
// these end, and the event is still answered when its time has come.
func TestCalmPassesNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events, ring, began := make(chan struct{}, 1), make(chan struct{}), time.Now()
		c := newDebouncer(events)
		task.Poke(events)
		time.AfterFunc(quietFor/2, func() { close(ring) })
		if news, err := c.wait(t.Context(), round, ring); !news || err != nil || time.Since(began) != quietFor/2 {
			t.Errorf("news %v, %v after %s", news, err, time.Since(began))
		}
		if news, err := c.wait(t.Context(), round, nil); news || err != nil || time.Since(began) != quietFor {
			t.Errorf("the event: news %v, %v after %s", news, err, time.Since(began))
		}
	})
}

func tickEvents(t *testing.T, tick *time.Ticker) <-chan struct{} {
	events := make(chan struct{}, 1)
	go func() {
		for {
			select {
			case <-tick.C:
				task.Poke(events)
			case <-t.Context().Done():
				return
			}
		}
	}()
	return events
}
