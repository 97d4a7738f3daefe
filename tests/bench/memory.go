package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/tests/harness/lab"
)

// idle is the pause before the daemons' memory is measured.
const idle = 5 * time.Second

// readOwnMemory returns the heap, stacks and data of a process, in MiB. The rest of its resident
// memory is pages of files, which processes share and the kernel can drop.
func readOwnMemory(pid int) (float64, error) {
	kib, err := readNumber(fmt.Sprintf("/proc/%d/status", pid), "RssAnon")
	return kib / 1024, err
}

// evictProgram removes the program from the page cache, so that it is read as after a boot. The
// kernel keeps a file that the linker has just written in larger pieces, and maps each as a whole.
func evictProgram(bin string) error {
	f, err := os.Open(filepath.Join(bin, "rolekey"))
	if err != nil {
		return err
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
	for _, daemon := range []string{lab.Noded, lab.Masterd} {
		var values []float64
		for _, n := range nodes {
			mib, err := readOwnMemory(n.PIDs.Get(daemon))
			if err != nil {
				return err
			}
			values = append(values, mib)
		}
		show(daemon+" at rest: its own memory", "MiB", values)
	}
	return nil
}
