package access

import (
	"strings"
	"testing"

	"rolekey/sshkeys"
)

// TestWhoCanBecomeRoot: carol has the UID and GID 1000, and dave is in the group staff. A "?" marks an
// account that is only assumed to be able to become root.
func TestWhoCanBecomeRoot(t *testing.T) {
	const everybody = "carol? dave?"
	for _, c := range []struct{ sudoers, path, text, want string }{
		{sudoers: "packer ALL=(ALL) NOPASSWD:ALL"},
		{sudoers: "%ops, #4711, %#4711, \"first.last\", host$, PACKER, jörg ALL=ALL"},
		{sudoers: "User_Alias U = packer, %ops\nU ALL=ALL"},
		{sudoers: "packer, carol ALL=ALL", want: "carol"},
		{sudoers: "packer ALL=ALL", path: "/etc/nsswitch.conf", text: "passwd: files ldap", want: everybody},
		{sudoers: "%ops ALL=ALL", path: "/etc/nsswitch.conf", text: "group: files ldap", want: everybody},
		{sudoers: "Defaults always_query_group_plugin\n%ops ALL=ALL", want: everybody},

		{sudoers: "CAROL ALL=ALL", want: "carol"},
		{sudoers: "%Staff ALL=ALL", want: "dave"},
		{sudoers: "%staff ALL=ALL", path: "/etc/group", text: "STAFF:x:50:dave", want: "dave"},
		{sudoers: "Carol, %Staff ALL=ALL\nDefaults env_reset, !case_insensitive_user", want: "dave"},
		{sudoers: "Defaults !case_insensitive_group\nCarol, %Staff ALL=ALL", want: "carol"},
		{sudoers: "Defaults !case_insensitive_user\ncarol ALL=ALL", want: "carol"},
		{sudoers: "Defaults:dave !case_insensitive_user\nCarol ALL=ALL", want: "carol"},
		{sudoers: "Defaults !case_insensitive_user\nDefaults case_insensitive_user\nCarol ALL=ALL", want: "carol"},

		{sudoers: "User_Alias CAROL = Dave\nCAROL ALL=ALL", want: "dave"},
		{sudoers: "Cmnd_Alias CAROL = /bin/ls\nCAROL ALL=CAROL", want: "carol"},
		{sudoers: "%staff, !carol, !packer ALL=ALL", want: "dave"},
		{sudoers: "!!carol ALL=ALL", want: "carol"},
		{sudoers: "User_Alias U = dave, !carol\n!U ALL=ALL", want: "carol"},

		{sudoers: "ALL, !carol ALL=ALL", want: everybody},
		{sudoers: "packer, ! ops, carol ALL=ALL", want: everybody},
		{sudoers: "\"two words\", carol ALL=ALL", want: everybody},
		{sudoers: "!two\\ words, carol ALL=ALL", want: everybody},
		{sudoers: "User_Alias U = \"two words\", carol\nU ALL=ALL", want: everybody},
		{sudoers: "c\\x61rol ALL=ALL", want: everybody},
		{sudoers: "#01000 ALL=ALL", want: everybody},

		{sudoers: "# see C:\\\ncarol ALL=ALL", want: "carol"},
		{sudoers: "dave ALL=ALL # see C:\\\ncarol ALL=ALL", want: "carol dave"},
		{sudoers: "dave ALL=/bin/echo \\\\\ncarol ALL=ALL", want: "carol dave"},
		{sudoers: "dave ALL=/bin/echo \\#, \\ \n /bin/ls", want: "dave"},
		{sudoers: "packer, \\\r\n#1000 ALL=ALL\r\n", want: "carol"},

		{path: "/etc/group", text: "sudo:x:27:alice, carol", want: "carol"},
		{path: "/etc/group", text: "#sudo:x:27:carol"},
		{path: "/etc/group", text: "sudo:x:27:\nadmins:x:27:carol", want: "carol"},
		{sudoers: "%ops ALL=ALL", path: "/etc/group", text: "ops:x:1000\nsame:x:1000:", want: "carol"},
		{sudoers: "carol ALL=ALL", path: "/etc/passwd", text: formatPasswd("carol", "dave") + "twin:x:1000:99::/twin:", want: "carol twin"},
	} {
		files := map[string]string{"/etc/passwd": formatPasswd("carol", "dave"), "/etc/group": "staff:x:50:dave", "/etc/sudoers": c.sudoers}
		if c.path != "" {
			files[c.path] = c.text
		}

		if got := listPrivileged(t, files); got != c.want {
			t.Errorf("sudoers %q, %s %q: got %q, want %q", c.sudoers, c.path, c.text, got, c.want)
		}
	}
}

func listPrivileged(t *testing.T, files map[string]string) string {
	var names []string
	for _, a := range readPrivileges(writeFiles(t, files)).listAccounts(sshkeys.Account{Name: "root"}) {
		if a.isAdmin {
			names = append(names, a.Name)
		} else if a.privilege != "" {
			names = append(names, a.Name+"?")
		}
	}
	return strings.Join(names, " ")
}

func TestSudoPolicyElsewhere(t *testing.T) {
	type files = map[string]string
	const (
		carol, dave = "carol ALL=ALL\n", "dave ALL=ALL\n"
		everybody   = "carol? dave?"
		conf        = "/etc/sudo.conf"
		plugin      = "Plugin sudoers_policy sudoers.so "
	)
	for name, c := range map[string]struct {
		files files
		want  string
	}{
		"distribution's defaults": {files{"/usr/etc/sudoers": "@includedir /etc/sudoers.d", "/etc/sudoers.d/carol": carol}, "carol"},
		"replaced defaults":       {files{"/usr/etc/sudoers": "ALL ALL=ALL", "/etc/sudoers": dave}, "dave"},
		"built from source":       {files{"/usr/local/etc/sudoers": carol, "/etc/sudoers": dave}, "carol dave"},
		"default name services":   {files{"/usr/etc/nsswitch.conf": "sudoers: files ldap"}, everybody},
		"replaced name services":  {files{"/usr/etc/nsswitch.conf": "sudoers: ldap", "/etc/nsswitch.conf": "sudoers: files"}, ""},
		"list of directories":     {files{"/etc/sudoers": "@includedir /a:/b"}, everybody},

		"sudoers_file":         {files{conf: plugin + "sudoers_mode=0400 sudoers_file=/site # ours", "/site": carol}, "carol"},
		"of the audit plugin":  {files{conf: "plugin sudoers_audit sudoers.so \\\n sudoers_file=/si\\\n  te", "/site": carol}, "carol"},
		"in default sudo.conf": {files{"/usr/etc/sudo.conf": plugin + "sudoers_file=/site", "/site": carol}, "carol"},
		"first that exists":    {files{conf: plugin + "sudoers_file=/none:/site:/last", "/site": carol, "/last": dave}, "carol"},
		"commented out":        {files{conf: "#" + plugin + "sudoers_file=/site\nSet disable_coredump false", "/site": carol}, ""},
		"relative":             {files{conf: plugin + "sudoers_file=site"}, everybody},
		"separate options": {
			files{conf: plugin + "sudoers_file=/site", "/site": "Carol ALL=ALL", "/etc/sudoers": "Defaults !case_insensitive_user"}, "carol",
		},

		"another policy":        {files{conf: "Plugin python_policy python_plugin.so ModulePath=/policy.py"}, everybody},
		"a known logger":        {files{conf: "Plugin audit_json audit_json.so"}, ""},
		"a plugin with sudoers": {files{conf: plugin + "\nPlugin site_log site.so"}, ""},
	} {
		c.files["/etc/passwd"] = formatPasswd("carol", "dave")
		if got := listPrivileged(t, c.files); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
