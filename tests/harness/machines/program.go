package machines

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"testing"
)

// RunProgram runs f as if it were a test that logs to log, and then switches its machines off. It
// returns why f failed or was skipped.
func RunProgram(ctx context.Context, log io.Writer, f func(testing.TB)) error {
	p := &program{ctx: ctx, log: log}
	p.runStep(func() { f(p) })
	for _, cleanup := range slices.Backward(p.cleanups) {
		p.runStep(cleanup)
	}
	return p.err
}

// program has the methods of testing.TB that this package calls.
type program struct {
	testing.TB

	ctx      context.Context
	log      io.Writer
	cleanups []func()
	err      error
}

// runStep gives step a goroutine of its own, which Fatal may end.
func (p *program) runStep(step func()) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		step()
	}()
	<-ended
}

func (p *program) Fatal(args ...any) {
	p.err = errors.Join(p.err, errors.New(fmt.Sprint(args...)))
	runtime.Goexit()
}

func (p *program) Helper()                           {}
func (p *program) Fatalf(format string, args ...any) { p.Fatal(fmt.Sprintf(format, args...)) }
func (p *program) Skipf(format string, args ...any)  { p.Fatalf(format, args...) }
func (p *program) Logf(format string, args ...any)   { fmt.Fprintf(p.log, format+"\n", args...) }
func (p *program) Failed() bool                      { return p.err != nil }
func (p *program) Cleanup(f func())                  { p.cleanups = append(p.cleanups, f) }
func (p *program) Context() context.Context          { return p.ctx }
