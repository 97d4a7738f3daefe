package console

import (
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"rolekey/tools/console/termtest"
)

const utcSample = "2027-01-25T19:41:49Z"

var sampleTime = time.Date(2027, 1, 25, 19, 41, 49, 0, time.UTC)

func TestProseIsSimplified(t *testing.T) {
	local := FormatTime(sampleTime)
	for text, want := range map[string]string{
		"bob's key expires " + utcSample + ", as does eve's (" + utcSample + ").": "bob's key expires " + local + ", as does eve's (" + local + ").",
		sampleTime.Local().Format(time.ANSIC) + "  - INFO: done":                  local + "  - INFO: done",
		"lease 9600h0m0s: want 2s to 1h30m0s":                                     "lease 400d: want 2s to 1h30m",
		"n3: dial tcp 10.0.0.1:0->10.0.0.3:1811: connect: connection refused":     "n3: connection refused",
		"n3: dial tcp [fd00::3]:1811: i/o timeout; n4: context deadline exceeded": "n3: timed out; n4: timed out",
		"failed on 1 of 11 node(s), for 1 master candidate(s).":                   "failed on 1 of 11 nodes, for 1 master candidate.",
		"1 revoked certificate(s) have not expired; 0 job(s)":                     "1 revoked certificate has not expired; 0 jobs",
		"node1 lacks file(s) '2 key(s)'":                                          "node1 lacks file(s) '2 key(s)'",
		"INFO: Dry run: would remove node3":                                       "Would remove node3",
	} {
		if got := simplifyProse(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
		if got := AdaptProse(io.Discard, text); got != text {
			t.Errorf("%q in a pipe: %q", text, got)
		}
	}
}

func TestProseKeepsWhatIsPasted(t *testing.T) {
	for _, form := range []string{
		"run gnt-cluster admin modify bob --until %s", "--yes-do-it --until %s", "--until=%s", "until = %s", "/root/%s", "%s.backup",
		"--ssh-key 'ssh-ed25519 AAAA %s x'", `the value "at %s " is wrong`, "  Run:\n    gnt-node add-tags n1 %s\n",
	} {
		if text := fmt.Sprintf(form, utcSample); simplifyProse(text) != text {
			t.Errorf("%q became %q", text, simplifyProse(text))
		}
	}
}

func TestTerminalShowsOneTimeFormat(t *testing.T) {
	got := termtest.Capture(t, func(tty *os.File) {
		NewScreen(tty).PrintLine("ends " + utcSample)
		WriteList(tty, [][]Item{{{"Log", []string{"ends " + utcSample}}, {"Tag", utcSample}}})
		if err := WriteJSON(tty, "ends "+utcSample); err != nil {
			t.Error(err)
		}
	})
	if want := fmt.Sprintf("ends %[1]s\n- Log:\n    - ends %[1]s\n  Tag: %[2]s\n\"ends %[2]s\"\n", FormatTime(sampleTime), utcSample); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestFormatHoursKeepsEveryDigit(t *testing.T) {
	for _, text := range []string{"0s", "30s", "1m30s", "10m", "1h30m", "1h0m10s", "720h"} {
		if d, err := time.ParseDuration(text); err != nil || FormatHours(d) != text {
			t.Errorf("%s: %s, %v", text, FormatHours(d), err)
		}
	}
}
