package footprint

import (
	"fmt"
	"os"
	"reflect"
	"strings"

	"golang.org/x/sys/unix"
)

// UnmapStartupPages returns the pages of the program's file to the page cache. All commands and
// daemons are one program, and starting it touches the code of each. A daemon maps again only
// what it uses, so its resident memory is its own working set, and the kernel can drop the rest.
func UnmapStartupPages() error {
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return fmt.Errorf("unmap startup pages: %w", err)
	}
	for _, m := range listUnchanged(parseMappings(string(smaps)), reflect.ValueOf(UnmapStartupPages).Pointer()) {
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("unmap startup pages: %w", errno)
		}
	}
	return nil
}

// mapping is an entry of smaps, see proc_pid_smaps(5).
type mapping struct {
	start, end uintptr
	file       string // device and inode
	writable   bool
	private    string // how much of it the process has changed, such as "0 kB"
	swapped    string // how much of that is in swap
}

func parseMappings(smaps string) (list []mapping) {
	for line := range strings.Lines(smaps) {
		var m mapping
		switch f := strings.Fields(line); {
		case len(f) >= 5 && !strings.HasSuffix(f[0], ":"):
			_, _ = fmt.Sscanf(f[0], "%x-%x", &m.start, &m.end) // otherwise it is empty
			m.file, m.writable = f[3]+" "+f[4], strings.Contains(f[1], "w")
			list = append(list, m)
		case len(f) == 3 && len(list) > 0 && f[0] == "Anonymous:":
			list[len(list)-1].private = f[1] + " " + f[2]
		case len(f) == 3 && len(list) > 0 && f[0] == "Swap:":
			list[len(list)-1].swapped = f[1] + " " + f[2]
		}
	}
	return list
}

// listUnchanged returns the mappings of the file that has the code at address, if the file can restore
// them. A read-only mapping may hold changes, too: relocations, or the breakpoints of a debugger.
func listUnchanged(all []mapping, address uintptr) (list []mapping) {
	var program string
	for _, m := range all {
		if m.start <= address && address < m.end {
			program = m.file
		}
	}
	for _, m := range all {
		if m.file == program && !m.writable && m.private == "0 kB" && m.swapped == "0 kB" {
			list = append(list, m)
		}
	}
	return list
}
