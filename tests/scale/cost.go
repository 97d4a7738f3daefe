package scale

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// realTime returns the time of a clock that a bubble does not replace.
func realTime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic(err) // Linux always has it
	}
	return time.Duration(ts.Nano())
}

// outside runs functions outside of a bubble, where the runtime writes profiles: what
// waits for a system call in a bubble stops its clock. Make it outside, too.
type outside struct {
	do   chan func()
	done chan struct{}
}

func newOutside() *outside {
	o := &outside{make(chan func()), make(chan struct{})}
	go func() {
		for f := range o.do {
			f()
			o.done <- struct{}{}
		}
	}()
	return o
}

func (o *outside) run(f func()) {
	o.do <- f
	<-o.done
}

func (o *outside) close() { close(o.do) }

// profile records where processor time goes until the returned function is called.
func (o *outside) profile(path string) (end func() error, err error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	o.run(func() { err = pprof.StartCPUProfile(f) })
	return func() error { o.run(pprof.StopCPUProfile); return f.Close() }, err
}

// masterdTag is a line of `go tool pprof -tags`: the time of all goroutines with this label.
var masterdTag = regexp.MustCompile(`(?m)^\s*([0-9.]+)ms \([^)]*\): (node\d+)$`)

// processorTime returns the time in a profile that the masterd of a node took, without that
// of garbage collection.
func processorTime(path, node string) (time.Duration, error) {
	cmd := exec.Command("go", "tool", "pprof", "-tags", "-unit=ms", path)
	cmd.Dir = filepath.Dir(path)
	out, err := cmd.Output()
	if err != nil {
		return 0, fmt.Errorf("read profile: %w", err)
	}
	for _, m := range masterdTag.FindAllStringSubmatch(string(out), -1) {
		if m[2] == node {
			ms, err := strconv.ParseFloat(m[1], 64)
			return time.Duration(ms * float64(time.Millisecond)), err
		}
	}
	return 0, nil
}

// Functions that only a masterd runs, and functions that only the master runs much: light
// nodes call nobody unless they gossip, so nearly all clients of connections are its own.
var (
	ofMasterds = []string{"rolekey/masterd", "hashicorp/raft"}
	ofMaster   = []string{"http2clientConn", "http2ClientConn", "http2Transport", "rolekey/rpc.(*Client)", "rolekey/rpc.(*peer)", ".clientHandshake"}
)

// masterMemory estimates the heap of the master's masterd: its connections, and its share of
// what all masterds hold.
func masterMemory() int64 {
	runtime.GC()
	runtime.GC() // the profile is that of the last but one
	n, _ := runtime.MemProfile(nil, false)
	records := make([]runtime.MemProfileRecord, n+100)
	n, _ = runtime.MemProfile(records, false)
	var own, all int64
	for _, r := range records[:n] {
		names := functions(r.Stack())
		size := scaled(r.InUseBytes(), r.InUseObjects())
		switch {
		case containsAny(names, ofMaster):
			own += size
		case containsAny(names, ofMasterds):
			all += size
		}
	}
	return own + all/whole
}

// scaled returns how much memory a sample of the profile stands for.
func scaled(bytes, objects int64) int64 {
	if objects == 0 {
		return 0
	}
	each := float64(bytes) / float64(objects)
	return int64(float64(bytes) * max(1, float64(runtime.MemProfileRate)/each))
}

func functions(stack []uintptr) string {
	var b strings.Builder
	frames := runtime.CallersFrames(stack)
	for {
		f, more := frames.Next()
		b.WriteString(f.Function)
		b.WriteByte(' ')
		if !more {
			return b.String()
		}
	}
}

func containsAny(text string, parts []string) bool {
	for _, p := range parts {
		if strings.Contains(text, p) {
			return true
		}
	}
	return false
}
