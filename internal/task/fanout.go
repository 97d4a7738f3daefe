package task

import (
	"context"
	"iter"
	"math"
	"sync"
)

// Unlimited is the concurrency limit that makes [ForEach], [Map] and [Collect] start all items at once.
// Use it if no item may be delayed by others: with a lower limit, calls to unresponsive nodes occupy
// their slots until they time out.
const Unlimited = math.MaxInt

// ForEach calls the given function concurrently for each item, and returns when all calls have
// finished. The calls start in the order of the items. The argument limit is the maximum number of
// calls that run at once; a limit below 1 is treated as 1. No item is skipped, so the function itself
// must return early if its context is done. A panic in the function is re-raised in the caller, as with
// [Fanout].
func ForEach[T any](items []T, limit int, do func(i int, item T)) {
	slots := make(chan struct{}, max(1, min(limit, len(items))))
	var all Fanout
	for i, item := range items {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			do(i, item)
		})
	}
	all.Wait()
}

// Map is [ForEach] for calls with a result. The results are in the order of items.
func Map[T, R any](items []T, limit int, do func(T) R) []R {
	results := make([]R, len(items))
	ForEach(items, limit, func(i int, item T) { results[i] = do(item) })
	return results
}

// Result is the outcome of the call for one item.
type Result[T, R any] struct {
	Item  T
	Value R
	Err   error
}

// Collect is [Map] for calls that can fail.
func Collect[T, R any](items []T, limit int, do func(T) (R, error)) []Result[T, R] {
	return Map(items, limit, func(item T) Result[T, R] {
		value, err := do(item)
		return Result[T, R]{item, value, err}
	})
}

// Stream calls the given function concurrently for all items, and yields the results as they arrive. It
// is meant for callers that need only the first results, such as those of a majority. When the caller
// stops iterating, the outstanding calls are canceled but not waited for. A panic in the function
// therefore cannot be re-raised in the caller, and becomes the item's error, as with [Contain].
func Stream[T, R any](ctx context.Context, items []T, do func(context.Context, T) (R, error)) iter.Seq[Result[T, R]] {
	return func(yield func(Result[T, R]) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		results := make(chan Result[T, R], len(items))
		for _, item := range items {
			go func() {
				r := Result[T, R]{Item: item}
				r.Err = Contain(func() (err error) { r.Value, err = do(ctx, item); return err })
				results <- r
			}()
		}

		for range items {
			if !yield(<-results) {
				return
			}
		}
	}
}

// Fanout runs functions concurrently and waits for them, like a sync.WaitGroup. To process the items of
// a slice, use [ForEach]. The zero value is ready for use.
//
// If a function panics, the others keep running, and Wait re-raises the panic in its own goroutine. An
// enclosing [Contain] or [Group] can then catch the panic, and the work is not mistaken for complete.
type Fanout struct {
	wg     sync.WaitGroup
	once   sync.Once
	failed error
}

// Go runs fn in a new goroutine.
func (f *Fanout) Go(fn func()) {
	f.wg.Go(func() {
		if err := CatchPanic(func() error { fn(); return nil }); err != nil {
			f.once.Do(func() { f.failed = err })
		}
	})
}

// Wait waits for all functions started with Go. If any of them panicked, it re-raises the first panic
// as a *PanicError.
func (f *Fanout) Wait() {
	f.wg.Wait()
	if f.failed != nil {
		panic(f.failed)
	}
}
