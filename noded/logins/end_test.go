package logins

import (
	"errors"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"rolekey/noded/system"
)

// TestG4ProcessStartedAfterSurveyEnds: sshd starts the process for a login's channels just before the
// signal. No entry of the journal would tell whose that process is. cat stands in for it.
func TestG4ProcessStartedAfterSurveyEnds(t *testing.T) {
	monitor := exec.Command("bash", "-c", `(trap '' HUP; exec -a 'sshd-session: late' cat); exit`)
	in, inErr := monitor.StdinPipe()
	out, childOut, outErr := os.Pipe()
	monitor.Stdout = childOut
	if err := errors.Join(inErr, outErr, monitor.Start(), childOut.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(in.Close(), monitor.Process.Kill(), monitor.Wait(), out.Close()) })
	deadlineErr := out.SetReadDeadline(time.Now().Add(30 * time.Second))
	_, inErr = io.WriteString(in, "\n")
	_, outErr = out.Read(make([]byte, 1))
	if err := errors.Join(deadlineErr, inErr, outErr); err != nil {
		t.Fatal(err)
	}

	l := &login{serves: []system.Process{system.Proc.Describe(system.ProcessID{PID: monitor.Process.Pid})}}
	l.conn.Remote = netip.MustParseAddrPort("192.0.2.2:4000")
	newCleaner(t, nil).endRevoked(t.Context(), revocation{From: prefixes("192.0.2.2")}, snapshot{logins: []*login{l}, list: l.serves})
	if _, err := io.ReadAll(out); err != nil {
		t.Errorf("the new process still runs: %v", err)
	}
}
