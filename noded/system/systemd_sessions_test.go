package system

import (
	"fmt"
	"strings"
	"testing"
)

// TestG4SessionsComeFromProcesses: logind has a file only for the console's session.
func TestG4SessionsComeFromProcesses(t *testing.T) {
	const (
		unit, elsewhere = "/system.slice/ssh.service", "/system.slice/run-1.scope"
		variable        = "SSH_CONNECTION=192.0.2.7 4000 192.0.2.1 22"
		pid             = 1 << 23 // no real process has it
	)
	for name, c := range map[string]struct {
		group, title, environ string
		uid                   int
		want                  string
	}{
		"forgotten by logind":    {"/user.slice/user-0.slice/session-c4.scope", "screen", "", 0, "c4"},
		"console":                {"/user.slice/user-0.slice/session-1.scope", "bash", "", 0, ""},
		"sudo of another user":   {"/user.slice/user-7.slice/session-2.scope", "tmux", variable, 0, ""},
		"without PAM":            {unit, "mosh-server", variable, 0, "192.0.2.7:4000"},
		"cleared environment":    {unit, "job", "", 0, "invalid AddrPort"},
		"sshd for a socket":      {"/system.slice/system-sshd.slice/sshd@0-1.service", "job", "SSH_CONNECTION=x", 0, "invalid AddrPort"},
		"other user in the unit": {unit, "job", variable, 7, "192.0.2.7:4000 of others"},
		"sshd and its session":   {unit, "sshd: root@pts/0", variable, 0, ""},
		"another scope":          {elsewhere, "job", variable, 0, "192.0.2.7:4000"},
		"other user's variable":  {elsewhere, "job", variable, 7, ""},
		"service":                {"/system.slice/ssh-tunnel.service", "ssh", "", 0, ""},
		"masterd":                {"/system.slice/rolekey-masterd.service", "masterd", variable, 0, ""},
	} {
		h := newGanetiHost(t)
		h.writeFile(h.at.In(sessionsDir+"1"), "UID=0\nSERVICE=login\nMONOTONIC=1\n")
		for i, p := range []struct {
			parent         int
			title, environ string
		}{{1, c.title, c.environ}, {pid, "child", ""}} {
			for file, text := range map[string]string{
				"stat": fmt.Sprint("0 (x) S ", p.parent, strings.Repeat(" 0", 40)), "status": fmt.Sprintf("\nUid:\t%d\t", c.uid),
				"cgroup": "0::" + c.group + "\n", "cmdline": p.title, "environ": p.environ,
			} {
				h.writeFile(h.proc.File(pid+i, file), text)
			}
		}
		list, err := h.ListSessions(0)
		if got := describeSessions(list); err != nil || got != c.want || got != "" && len(list[0].Processes) != 2 {
			t.Errorf("%s: %+v, %v", name, list, err)
		}
		h.shared = true
		if list, err := h.ListSessions(0); len(list) > 0 || err != nil {
			t.Errorf("%s, on a shared machine: %+v, %v", name, list, err)
		}
	}
}

func describeSessions(list []Session) (text string) {
	for _, s := range list {
		switch {
		case s.OfOtherUsers:
			text += s.From.String() + " of others"
		case s.Unscoped:
			text += s.From.String()
		default:
			text += s.ID
		}
	}
	return text
}
