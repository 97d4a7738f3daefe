package task

import (
	"context"
	"iter"
	"math"
	"sync"
)

// Unlimited is the limit of a fan-out that starts all items at once. Use it where no item may wait
// for a slot: calls to nodes that do not answer hold their slots until they time out.
const Unlimited = math.MaxInt

// ForEach calls do for each item, and returns when all calls have ended. The calls start in the
// order of items, and at most limit of them run at once; a limit below 1 counts as 1. No item is
// skipped: do must itself return early when its context has ended. A panic is passed on as by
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

// Stream starts the calls for all items at once, and yields their results as they arrive. It is for
// callers that need only the first answers, such as a majority: when the loop ends, the context of
// the other calls ends, and nobody waits for them. So a panic cannot be passed on. It becomes the
// error of its item, as with [Contain].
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

// Fanout runs different functions at once, like a sync.WaitGroup; for the items of a list, use
// [ForEach]. A panic does not end the process: the other functions go on, and then Wait panics in
// the goroutine that owns the work. So a [Contain] or a [Group] around the owner sees it, and nobody
// takes the work for done. The zero value is ready for use.
type Fanout struct {
	wg     sync.WaitGroup
	once   sync.Once
	failed error
}

// Go starts fn.
func (f *Fanout) Go(fn func()) {
	f.wg.Go(func() {
		if err := CatchPanic(func() error { fn(); return nil }); err != nil {
			f.once.Do(func() { f.failed = err })
		}
	})
}

// Wait waits for all work, and then repeats the first panic.
func (f *Fanout) Wait() {
	f.wg.Wait()
	if f.failed != nil {
		panic(f.failed)
	}
}
