package leader

import (
	"context"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// TestPanicFailsOneDuty: the master logs it, and does its other work.
func TestPanicFailsOneDuty(t *testing.T) {
	core, logged := observer.New(zap.ErrorLevel)
	l := &Leader{cfg: Config{Log: zap.New(core)}}
	done := false
	l.runEach(t.Context(), func(context.Context) { panic("a bug") }, func(context.Context) { done = true })
	if !done || logged.Len() != 1 {
		t.Errorf("the next duty ran: %t; logged: %v", done, logged.All())
	}
}
