package check

import (
	"os"
	"path/filepath"
	"testing"

	"rolekey/rpc"
)

func TestResources(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("meminfo", "MemTotal:       24683492 kB\nMemFree:        17174936 kB\nMemAvailable:   23366640 kB\nHugePages_Total:       0\n")
	if total, free := memory(filepath.Join(dir, "meminfo")); total != 24104 || free != 22818 {
		t.Errorf("memory: %d, %d", total, free)
	}
	for cpu, socket := range map[string]string{"cpu0": "0", "cpu1": "0", "cpu2": "1", "cpu10": "1"} {
		write("cpu/"+cpu+"/topology/physical_package_id", socket+"\n")
	}
	write("cpu/cpufreq/x", "")
	write("node/node0/x", "")
	if got := processorsOf(dir); got != (rpc.Resources{CPUs: 4, Sockets: 2, NUMANodes: 1}) {
		t.Errorf("processors: %+v", got)
	}
	if total, free := disk(dir); total <= 0 || free < 0 || free > total {
		t.Errorf("disk: %d, %d", total, free)
	}
	if total, _ := memory(filepath.Join(dir, "none")); total != 0 {
		t.Error("memory out of nothing")
	}
	if total, _ := disk(filepath.Join(dir, "none")); total != 0 {
		t.Error("a disk out of nothing")
	}
}
