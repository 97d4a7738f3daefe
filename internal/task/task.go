// Package task runs the goroutines of a daemon: it starts them as groups, waits for all of them, and
// lets their loops sleep and wake up.
//
// Guarantees: if a task fails, the others are canceled, with its error as the cause of
// their context. A panic or a runtime.Goexit becomes an error, so that one broken task
// ends the daemon in an orderly way. Wait returns only after every task has ended. Every
// error names its task. A task that ends because its context ended has not failed.
//
// All methods may be called concurrently. Tasks may call Go of their own group.
package task

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
)

// errGoexit is the error of a task that ended with runtime.Goexit, as t.FailNow does.
var errGoexit = errors.New("task called runtime.Goexit")

// PanicError is the error of a task that panicked.
type PanicError struct {
	Value any    // what was given to panic
	Stack []byte // the stack of the task at the panic
	place string // source locations of the innermost frames of the panic
}

// Error implements error. The message includes the stack trace, because a panic is a bug that has to be
// diagnosed from the log.
func (e *PanicError) Error() string { return fmt.Sprintf("panic: %v\n%s", e.Value, e.Stack) }

// Unwrap returns the value of the panic if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// Group runs tasks in goroutines that share a context. If one task fails, all the others are canceled.
type Group struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup
	once   sync.Once
	err    error
}

// New returns an empty Group whose tasks are canceled when ctx is done. If a task fails, its error is
// the cause of the other tasks' context.
func New(ctx context.Context) *Group {
	g := &Group{}
	g.ctx, g.cancel = context.WithCancelCause(ctx)
	return g
}

// Go runs fn in a new goroutine as a task of the group. If fn fails, its error is prefixed with name.
func (g *Group) Go(name string, fn func(ctx context.Context) error) {
	g.wg.Go(func() {
		// Record the result in a deferred call, so that it is also recorded if fn calls runtime.Goexit.
		err := errGoexit
		defer func() { g.finish(name, err) }()
		err = CatchPanic(func() error { return fn(g.ctx) })
	})
}

// Stop cancels all tasks. That does not count as a failure.
func (g *Group) Stop() { g.cancel(context.Canceled) }

// Wait waits for all tasks, cancels the group's context, and returns the error of the first task that
// failed, or nil. The group must not be used afterwards.
func (g *Group) Wait() error {
	g.wg.Wait()
	g.cancel(context.Canceled)
	return g.err
}

func (g *Group) finish(name string, err error) {
	if err == nil || g.isCancellation(err) {
		return
	}
	g.once.Do(func() {
		g.err = fmt.Errorf("%s: %w", name, err)
		g.cancel(g.err)
	})
}

// isCancellation reports whether err is merely the result of the group's context being done, and so is not a
// failure of the task.
func (g *Group) isCancellation(err error) bool {
	if g.ctx.Err() == nil {
		return false
	}
	return errors.Is(err, g.ctx.Err()) || errors.Is(err, context.Cause(g.ctx))
}

// CatchPanic calls fn and returns its error, or a *PanicError if fn panics. For a one-line error that
// is suitable for users, use [Contain].
func CatchPanic(fn func() error) (err error) {
	defer func() {
		switch v := recover().(type) {
		case nil:
		case *PanicError: // already wrapped, and re-raised by Fanout.Wait
			err = v
		default:
			err = &PanicError{Value: v, Stack: debug.Stack(), place: findPanic()}
		}
	}()
	return fn()
}
