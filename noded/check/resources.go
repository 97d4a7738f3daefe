package check

import (
	"bufio"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"rolekey/rpc"
)

// MeasureResources returns the processors, memory and disk space of this machine. It only queries the kernel,
// and reads nothing from disk. dir is a directory on the file system whose space is reported.
func MeasureResources(dir string) *rpc.Resources {
	r := processors()
	r.MemTotal, r.MemFree = memory("/proc/meminfo")
	r.DiskTotal, r.DiskFree = disk(dir)
	return &r
}

// processors counts the processors once: they do not change while noded runs.
var processors = sync.OnceValue(func() rpc.Resources { return processorsOf("/sys/devices/system") })

func processorsOf(system string) (r rpc.Resources) {
	cpus, _ := filepath.Glob(filepath.Join(system, "cpu/cpu[0-9]*")) // Glob fails only for a malformed pattern
	nodes, _ := filepath.Glob(filepath.Join(system, "node/node[0-9]*"))
	sockets := map[string]bool{}
	for _, cpu := range cpus {
		if id, err := os.ReadFile(filepath.Join(cpu, "topology/physical_package_id")); err == nil {
			sockets[string(id)] = true
		}
	}
	return rpc.Resources{CPUs: len(cpus), Sockets: max(1, len(sockets)), NUMANodes: max(1, len(nodes))}
}

// memory returns the total and the available memory, in MiB, from the meminfo file at path. A value
// that cannot be read is 0.
func memory(path string) (total, free int) {
	f, err := os.Open(path)
	if err != nil {
		return 0, 0
	}
	defer f.Close()

	for lines := bufio.NewScanner(f); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), ":")
		kib, err := strconv.Atoi(strings.TrimSuffix(strings.TrimSpace(value), " kB"))
		switch {
		case err != nil:
		case name == "MemTotal":
			total = kib >> 10
		case name == "MemAvailable":
			return total, kib >> 10
		}
	}
	return total, 0
}

// disk returns the size and the free space, in MiB, of the file system that contains dir. Both are 0 on
// an error, as when dir does not exist.
func disk(dir string) (total, free int) {
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil {
		return 0, 0
	}
	mib := func(blocks uint64) int { return int(blocks * uint64(s.Bsize) >> 20) }
	return mib(s.Blocks), mib(s.Bavail)
}
