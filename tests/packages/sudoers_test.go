package packages

import (
	"fmt"
	"strings"
)

// compareWithSudo: the person's key is in the account app. For each layout of sudoers and groups, the
// removal exits with 3 if, and only if, a login to that account gets root from sudo.
func (s site) compareWithSudo() {
	s.want(0, `useradd -m app && groupadd -U app crew && cp /etc/group group.saved &&
install -d -o app /home/app/.ssh && install -o app $p.pub /home/app/.ssh/authorized_keys`)
	defer s.await("! pgrep -u app sshd")
	defer s.want(0, "cp group.saved /etc/group && rm -r /etc/sudoers.d/layout /home/app/.ssh")

	for _, c := range []struct {
		sudoers, group string // RULE stands for the rest of a rule
		isRoot         bool
	}{
		{"packer RULE\n%gone, #4711, %#4711 RULE", "", false},
		{"packer, APP RULE", "", true},
		{"%Crew RULE", "", true},
		{"APP RULE\nDefaults !case_insensitive_user", "", false},
		{"%Crew RULE\nDefaults !case_insensitive_group", "", false},
		{"User_Alias APP = packer\nAPP RULE", "", false},
		{"packer, !app RULE", "", false},
		{"User_Alias U = !app\n!U RULE", "", true},
		{"# see C:\\\napp RULE", "", true},
		{"%spaced RULE", "spaced:x:4712:packer, app", true},
	} {
		s.Write(s.t, "/etc/sudoers.d/layout", strings.ReplaceAll(c.sudoers, "RULE", "ALL=(ALL) NOPASSWD: ALL")+"\n", 0o440)
		s.want(0, fmt.Sprintf("echo '%s' | cat group.saved - >/etc/group", c.group))

		// The comment names the layout if a command fails.
		layout := fmt.Sprintf(" # %q", c.sudoers)
		if c.isRoot {
			s.want(0, "$ssh app@127.0.0.1 sudo -n id"+layout, "uid=0")
			s.want(3, "gnt-cluster admin remove $p"+layout, "can become root (named in sudoers)")
		} else {
			s.want(1, "$ssh app@127.0.0.1 sudo -n id"+layout, "sudo:")
			s.want(0, "gnt-cluster admin remove $p"+layout, "account app has the key")
		}
	}
}
