package task

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestPokeKeepsOneSignal(t *testing.T) {
	c := make(chan struct{}, 1)
	Poke(c)
	Poke(c) // does not block
	if err := Pause(t.Context(), time.Hour, c); err != nil {
		t.Error(err)
	}
	if len(c) != 0 {
		t.Error("two signals are kept")
	}
}

func TestPauseEnds(t *testing.T) {
	if err := Pause(t.Context(), 0, nil); err != nil {
		t.Errorf("time is over: %v", err)
	}
	why := errors.New("why")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(why)
	if err := Pause(ctx, time.Hour, nil); !errors.Is(err, why) {
		t.Errorf("the context has ended: %v", err)
	}
}

func TestBellWakesAll(t *testing.T) {
	var b Bell
	b.Ring() // no goroutine is waiting
	one, two := b.Wait(), b.Wait()
	select {
	case <-one:
		t.Fatal("an old ring is heard")
	default:
	}
	b.Ring()
	<-one
	<-two
	select {
	case <-b.Wait():
		t.Error("a ring is heard twice")
	default:
	}
}
