package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/internal/testing/lab"
)

// idle is the pause before the daemons' memory is measured.
const idle = 5 * time.Second

// memoryFigures name the values of /proc/PID/status that the part memory shows. The resident
// memory is the sum of the daemon's own and of the pages of the program's file. These pages are
// in the page cache, and all processes of Rolekey on a machine share them.
var memoryFigures = []struct {
	daemon, field, name string
	most                target
}{
	{lab.Noded, "VmRSS", "noded at rest: resident memory", atMost(30)},
	{lab.Noded, "RssAnon", "noded at rest: of that, its own (heap, stacks, data)", target{}},
	{lab.Noded, "RssFile", "noded at rest: of that, shared pages of the program's file", target{}},
	{lab.Masterd, "VmRSS", "masterd at rest: resident memory", target{}},
	{lab.Masterd, "RssAnon", "masterd at rest: of that, its own", target{}},
}

// evictProgram removes the program from the page cache, so that it is read as after a boot. The
// kernel keeps a file that the linker has just written in larger pieces, and maps each as a whole.
func evictProgram() error {
	f, err := os.Open(filepath.Join(lab.FindBin(), "rolekey"))
	if err != nil {
		return fmt.Errorf("%w; run make build", err)
	}
	return errors.Join(f.Sync(), unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}

// memory measures the daemons of all nodes at rest.
func (b *bench) memory(ctx context.Context) error {
	if err := wait(ctx, idle); err != nil {
		return err
	}
	nodes, err := b.c.Nodes(ctx)
	if err != nil {
		return err
	}
	for _, f := range memoryFigures {
		var values []float64
		for _, n := range nodes {
			kib, err := readNumber(fmt.Sprintf("/proc/%d/status", n.PIDs.Get(f.daemon)), f.field)
			if err != nil {
				return err
			}
			values = append(values, kib/1024)
		}
		show(f.name, "MiB", values, f.most)
	}
	return nil
}
