package sshprobe

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/internal/testing/suite"
	"rolekey/rpc"
)

// TestPlainSSH: Problems names the missing settings.
func TestPlainSSH(t *testing.T) {
	want := rpc.SSHWay{Name: "node2.example", Port: 22, User: "root", Identities: []string{"/var/lib/rolekey/ssh/id"}}
	const dropIn = "/etc/ssh/ssh_config.d/50-rolekey.conf"
	const good = "user root\nport 22\nhostkeyalias node2.example\npubkeyauthentication true\nidentityfile /var/lib/rolekey/ssh/id\n"
	for said, says := range map[string]string{
		good:                                    "",
		strings.Replace(good, "true", "yes", 1): "",
		"user root\nport 22\nidentityfile ~/.ssh/id_rsa\n":                 "put 'Include /etc/ssh/ssh_config.d/*.conf' at the beginning of",
		strings.Replace(good, "user root", "user deploy", 1):               `User is "deploy" instead of root`,
		good + "proxycommand nc %h %p\n":                                   `ProxyCommand is "nc %h %p" instead of none`,
		strings.Replace(good, "/var/lib/rolekey/ssh/id", "~/.ssh/id", 1):   "this node's key for the cluster is not offered",
		strings.Replace(good, "true", "false", 1) + "remotecommand tmux\n": `PubkeyAuthentication is "false" instead of true; RemoteCommand is "tmux"`,
	} {
		got := strings.Join(plainProblems(said, want, dropIn, includeAdvice("/etc/ssh/ssh_config", false, dropIn)), "\n")
		if (says == "") != (got == "") || !strings.Contains(got, says) {
			t.Errorf("%s\nyields %q, want %q", said, got, says)
		}
	}
}

// TestNoSystemConfiguration: a machine without /etc/ssh/ssh_config is told to create it, and
// the line that it is told to write is enough.
func TestNoSystemConfiguration(t *testing.T) {
	suite.RequirePrograms(t, "ssh")
	at := paths.Layout{Root: t.TempDir()}
	config, dropIn := at.In("/etc/ssh/ssh_config"), at.SSHDropIn()
	want := rpc.SSHWay{Name: "node2.example", Port: 22, User: "root", Identities: []string{"/var/lib/rolekey/ssh/id"}}
	write := func(path, text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.MkdirAll(filepath.Dir(dropIn), 0o755); err != nil {
		t.Fatal(err)
	}
	write(dropIn, "Host node2.example\nUser root\nHostKeyAlias node2.example\nIdentityFile /var/lib/rolekey/ssh/id\n")
	problems := func() string {
		return strings.Join(ListClientProblems(t.Context(), at, at.RootHome(), want), "\n")
	}
	line := fmt.Sprintf("Include %s/*.conf", filepath.Dir(dropIn))
	if got, says := problems(), fmt.Sprintf("root's ssh does not read %s: create the missing file %s with the line '%s'", dropIn, config, line); got != says {
		t.Errorf("without the file: %q, want %q", got, says)
	}
	write(config, line+"\n")
	if got := problems(); got != "" {
		t.Errorf("with the line: %q", got)
	}
	write(filepath.Join(filepath.Dir(dropIn), "0.conf"), "")
	problems()
	write(filepath.Join(filepath.Dir(dropIn), "0.conf"), "User nobody\n")
	if problems() == "" {
		t.Error("got no problem after an edit of an included file, want one about the user")
	}
}
