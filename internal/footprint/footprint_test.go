package footprint

import (
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlySmallHeapsAreCollectedEarly(t *testing.T) {
	const mib = 1 << 20
	for h, want := range map[heap]bool{
		{live: 2 * mib, used: 2 * mib, goal: 4 * mib}:       false,
		{live: 2 * mib, used: 3 * mib, goal: 4 * mib}:       true,
		{live: 100 * mib, used: 190 * mib, goal: 200 * mib}: false,
		{live: 5 * mib, used: 6 * mib, goal: 4 * mib}:       false, // GOMEMLIMIT is too low
	} {
		if got := h.isHalfFull(); got != want {
			t.Errorf("%+v: %t, want %t", h, got, want)
		}
	}
}

var garbage []byte

func TestCollectSoonWaitsForRest(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	synctest.Test(t, func(t *testing.T) {
		StartEarlyCollection()
		defer collector.Store(nil)
		for runtime.GC(); !readHeap().isHalfFull(); {
			garbage = make([]byte, 64<<10)
		}
		for range 3 {
			CollectSoon()
			time.Sleep(collectPause - time.Nanosecond) // why-sleep: virtual time
		}
		if synctest.Wait(); !readHeap().isHalfFull() {
			t.Error("it collected between two maps")
		}
		time.Sleep(time.Nanosecond) // why-sleep: virtual time
		if synctest.Wait(); readHeap().isHalfFull() {
			t.Error("it did not collect at rest")
		}
	})
}

func TestChangedMappingsStay(t *testing.T) {
	const smaps = `00400000-00500000 r-xp 00000000 fe:00 77 /usr/sbin/role key (deleted)
Anonymous:             0 kB
Swap:                  0 kB
VmFlags: rd ex mr mw me
00500000-00600000 r--p 00100000 fe:00 77 /usr/sbin/role key (deleted)
Anonymous:             8 kB
Swap:                  0 kB
00600000-00700000 r--p 00200000 fe:00 77 /usr/sbin/role key (deleted)
Anonymous:             0 kB
Swap:                  4 kB
00700000-00800000 r--p 00300000 fe:00 77 /usr/sbin/role key (deleted)
00800000-00900000 rw-p 00400000 fe:00 77 /usr/sbin/role key (deleted)
Anonymous:             0 kB
Swap:                  0 kB
00900000-00a00000 r--s 00000000 fe:00 78 /var/lib/rolekey/masterd/raft.db
Anonymous:             0 kB
Swap:                  0 kB
`
	if got := listUnchanged(parseMappings(smaps), 0x400010); len(got) != 1 || got[0].start != 0x400000 || got[0].end != 0x500000 {
		t.Errorf("it would unmap %+v, want only the code", got)
	}
	if got := listUnchanged(parseMappings(smaps), 0x10); len(got) != 0 {
		t.Errorf("it would unmap %+v of an unknown program", got)
	}
}

// TestProgramRunsAfterUnmapping uses the kernel's own list.
func TestProgramRunsAfterUnmapping(t *testing.T) {
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	if len(listUnchanged(parseMappings(string(smaps)), reflect.ValueOf(UnmapStartupPages).Pointer())) == 0 {
		t.Errorf("no mapping of the program is found in\n%s", smaps)
	}
	if err := UnmapStartupPages(); err != nil {
		t.Error(err)
	}
}
