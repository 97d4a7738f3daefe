package task

import (
	"fmt"
	"path"
	"runtime"
	"strings"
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
		f, more = frames.Next()
		if !strings.HasPrefix(f.Function, "runtime.") {
			places = append(places, fmt.Sprintf("%s/%s:%d", path.Base(path.Dir(f.File)), path.Base(f.File), f.Line))
		}
	}
	return strings.Join(places, " < ")
}
