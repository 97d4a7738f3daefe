package machines

import (
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// limit bounds every wait, on a machine that has other things to do.
const limit = 2 * time.Minute

// listen makes the socket on which systemd-nspawn tells of a machine; see sd_notify(3).
func listen(t testing.TB, dir, name string) *net.UnixConn {
	t.Helper()
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(dir, name+".notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// readBoots sends the machine's first process each time that it has started all its services. It
// reads until the socket is closed, because a full socket would block the machine's systemd.
func readBoots(news *net.UnixConn, boots chan<- int) {
	defer close(boots)
	buf, leader := make([]byte, 4096), 0
	for {
		n, err := news.Read(buf)
		if err != nil {
			return
		}
		for line := range strings.Lines(string(buf[:n])) {
			switch key, value, _ := strings.Cut(strings.TrimSpace(line), "="); {
			case key == "X_NSPAWN_LEADER_PID":
				leader, _ = strconv.Atoi(value)
			case key == "READY" && leader != 0: // systemd 257 repeats it after each reload
				boots <- leader
				leader = 0
			}
		}
	}
}

// started waits until the machine has started all its services.
func (m *Machine) started(t testing.TB) {
	t.Helper()
	select {
	case m.leader = <-m.boots:
	case <-time.After(limit):
		m.leader = 0
	}
	if m.leader == 0 {
		t.Fatalf("%s does not start", m.Name)
	}
}
