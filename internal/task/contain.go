package task

import (
	"fmt"
	"path"
	"runtime"
	"strings"
)

// Contain calls fn and returns its error. If fn panics, Contain returns a one-line error with the
// location of the panic. Use it around the work on one item, such as a job, a node or a grant, so that
// a bug fails only that item.
func Contain(fn func() error) error {
	var result error
	if p, ok := CatchPanic(func() error { result = fn(); return nil }).(*PanicError); ok {
		return fmt.Errorf("internal error in %s: %.200s", p.place, fmt.Sprint(p.Value))
	}
	return result
}

// ContainFunc is like [Contain], for a function that does not return an error.
func ContainFunc(fn func()) error { return Contain(func() error { fn(); return nil }) }

// findPanic returns the source locations of the innermost stack frames of the current panic. It must be
// called directly by the deferred function that recovered from the panic.
func findPanic() string {
	// Skip the frames of runtime.Callers, findPanic and the deferred function, and report up to three
	// frames.
	const skipped, named = 3, 3
	var calls [16]uintptr
	var places []string
	frames := runtime.CallersFrames(calls[:runtime.Callers(skipped, calls[:])])
	for more := true; more && len(places) < named; {
		var f runtime.Frame
		f, more = frames.Next()
		if !strings.HasPrefix(f.Function, "runtime.") {
			places = append(places, fmt.Sprintf("%s/%s:%d", path.Base(path.Dir(f.File)), path.Base(f.File), f.Line))
		}
	}
	return strings.Join(places, " < ")
}
