package task

import (
	"fmt"
	"path"
	"runtime"
	"strings"
	"sync"
)

// Contain calls fn, which works on one item, such as a job, a node or a grant. If fn panics, only
// that item fails: Contain returns an error of one line that says where the bug is.
func Contain(fn func() error) error {
	var result error
	if p, ok := CatchPanic(func() error { result = fn(); return nil }).(*PanicError); ok {
		return fmt.Errorf("internal error in %s: %.200s", p.place, fmt.Sprint(p.Value))
	}
	return result
}

// ContainFunc is [Contain] for work without a result.
func ContainFunc(fn func()) error { return Contain(func() error { fn(); return nil }) }

// findPanic names the innermost calls of the panic that its caller has recovered from.
func findPanic() string {
	const skipped, named = 3, 3 // Callers, findPanic and the deferred function
	var calls [16]uintptr
	var places []string
	frames := runtime.CallersFrames(calls[:runtime.Callers(skipped, calls[:])])
	for more := true; more && len(places) < named; {
		var f runtime.Frame
		if f, more = frames.Next(); !strings.HasPrefix(f.Function, "runtime.") {
			places = append(places, fmt.Sprintf("%s/%s:%d", path.Base(path.Dir(f.File)), path.Base(f.File), f.Line))
		}
	}
	return strings.Join(places, " < ")
}

// Fanout runs work on several items at once, like a sync.WaitGroup. But a panic does not end the
// process: the other items go on, and then Wait panics in the goroutine that owns the work. So a
// [Contain] or a [Group] around the owner sees it, and nobody takes the item for done. The zero
// value is ready for use.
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
	if f.wg.Wait(); f.failed != nil {
		panic(f.failed)
	}
}
