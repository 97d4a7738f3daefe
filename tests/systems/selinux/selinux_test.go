package selinux

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/example"
	"rolekey/tests/harness/qemu"
)

//testsum:alone these tests start real daemons
//testsum:noquick

const (
	grants = "/var/lib/rolekey/grants"
	socket = "/run/rolekey/noded.sock"
	// loginAsNode succeeds if sshd accepts the key that the cluster gave the node.
	loginAsNode = "ssh -o BatchMode=yes node1.example.com true"
	// servesGrant succeeds if PostgreSQL presents the current certificate of its grant.
	servesGrant = "openssl s_client -starttls postgres -connect 127.0.0.1:5432 </dev/null | openssl x509 | cmp - <(openssl x509 <" + grants + "/postgres/cert.pem)"
	// restartPostgres ends when the server runs or has failed.
	restartPostgres = "systemctl restart postgresql@$(ls /etc/postgresql)-main.service"
)

// Each step builds on those before it, because a machine takes minutes to set up.
func TestSELinux(t *testing.T) {
	for _, debian := range []int{12, 13} {
		t.Run(fmt.Sprint("Debian", debian), func(t *testing.T) {
			n := startNode(t, qemu.Options{Debian: debian, SELinux: true, Packages: []string{"postgresql"}})
			t.Run("audited login", n.testAuditedLogin)
			t.Run("new SSH files", n.testNewSSHFiles)
			t.Run("wrong SSH label", n.testWrongSSHLabel)
			t.Run("grant", n.testGrant)
			t.Run("command mode", n.testCommandMode)
			t.Run("missing module", n.testMissingModule)
			t.Run("relabel and reboot", n.testRelabel)
			t.Run("local rules", n.testLocalRules)
			t.Run("revocation", n.testRevocation)
			t.Run("removal", n.testRemoval)
			t.Run("make install", n.testMakeInstall)
		})
	}
}

// noded learns of a login from the journal. It must have started while SELinux enforced its policy.
func (n node) testAuditedLogin(t *testing.T) {
	n.Await(t, loginAsAlice+" sleep 1 && gnt-cluster audit --event ssh_login | grep ' alice  *logged in'")
	n.Must(t, "! journalctl -u rolekey-noded | grep -F 'journalctl: exit status'")
}

func (n node) testNewSSHFiles(t *testing.T) {
	n.Await(t, loginAsAlice+" true")
	n.Must(t, "mv /root/.ssh /root/old && rm -r /etc/ssh/ssh_config.d")
	n.change(t, "gnt-cluster redist-conf")
	n.Await(t, "test -s .ssh/authorized_keys -a -s .ssh/known_hosts -a -s /etc/ssh/ssh_config.d/50-rolekey.conf")
	n.expectType(t, "ssh_home_t", ".ssh", ".ssh/*")
	n.expectType(t, "etc_t", "/etc/ssh/ssh*_config.d", "/etc/ssh/ssh*_config.d/*")
	n.Must(t, loginAsAlice+" true && "+loginAsNode)
	n.expectNoFinding(t)
}

func (n node) testWrongSSHLabel(t *testing.T) {
	n.Must(t, "chcon -R -t user_home_t .ssh && ! "+loginAsAlice+" true")
	const text = "/root/.ssh has the SELinux type user_home_t instead of ssh_home_t"
	if r := n.Try(t, "gnt-cluster verify"); r.Code == 0 || !strings.Contains(r.Stdout+r.Stderr, text) {
		t.Errorf("verify ends with %d:\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
	n.followRemedy(t, text)
	n.Must(t, loginAsAlice+" true")
}

func (n node) testGrant(t *testing.T) {
	version := strings.TrimSpace(n.Must(t, "ls /etc/postgresql"))
	n.applyGrant(t, "postgres", "group = 'postgres'\nreload = 'postgresql@"+version+"-main.service'\n")
	n.Write(t, "/etc/postgresql/"+version+"/main/conf.d/tls.conf", example.ReadText(t, "../../../examples/postgresql/tls.conf"), 0o644)
	n.Must(t, restartPostgres)
	n.Must(t, "ps -o label= -C postgres | grep :postgresql_t: && "+servesGrant)

	n.Must(t, "cp "+grants+"/postgres/cert.pem old.pem")
	n.change(t, "gnt-cluster renew-crypto --new-service-authorities --force")
	n.Await(t, "! cmp old.pem "+grants+"/postgres/cert.pem && "+servesGrant)

	n.Must(t, "chcon -R -h -t var_lib_t "+grants)
	n.followRemedy(t, grants+"/postgres has the SELinux type var_lib_t instead of cert_t")
}

// awaitCommandMode waits until the node's key logs in although the file has only alice's.
func (n node) awaitCommandMode(t *testing.T) {
	t.Helper()
	n.Await(t, "! grep -v -e '^#' -e :alice$ .ssh/authorized_keys && "+loginAsNode)
}

func (n node) testCommandMode(t *testing.T) {
	n.change(t, "gnt-cluster modify --ssh-authorize=command")
	n.awaitCommandMode(t)
	n.expectType(t, "rolekey_socket_t", socket)
	if others := n.Must(t, "find /run/rolekey -context '*:rolekey_socket_t:*' ! -name noded.sock"); others != "" {
		t.Errorf("sshd may also use %s", others)
	}
	n.expectNoFinding(t)
}

// Without the module, sshd and PostgreSQL fail; the remedy cures both, with no restart of noded.
func (n node) testMissingModule(t *testing.T) {
	n.Must(t, "semodule -X 200 -r rolekey && restorecon -R "+grants+" "+socket)
	n.Must(t, "! "+loginAsNode)
	n.Must(t, restartPostgres+"; ! { "+servesGrant+"; }")
	n.followRemedy(t, "the SELinux module rolekey is not loaded")
	n.Must(t, restartPostgres+" && "+servesGrant)
	n.awaitCommandMode(t)
}

func (n node) testRelabel(t *testing.T) {
	n.Must(t, "restorecon -RF /var/lib/rolekey /run/rolekey /root /etc/ssh")
	n.Reboot(t)
	n.awaitCommandMode(t)
	n.Await(t, servesGrant)
	n.expectNoFinding(t)
}

// The administrator's rules count for a new grant, and for a key file that noded replaces.
func (n node) testLocalRules(t *testing.T) {
	// semanage fcontext writes this file.
	n.Must(t, "cat >>/etc/selinux/default/contexts/files/file_contexts.local",
		grants+"/other(/.*)? system_u:object_r:postgresql_etc_t:s0\n", "/root/\\.ssh/authorized_keys system_u:object_r:etc_t:s0\n")
	n.followRemedy(t, "/root/.ssh/authorized_keys has the SELinux type ssh_home_t instead of etc_t")
	n.Must(t, "ssh-keygen -q -t ed25519 -N '' -f bob")
	n.change(t, "gnt-cluster admin add bob --ssh-key bob.pub")
	n.Await(t, "grep :bob$ .ssh/authorized_keys")
	n.expectType(t, "etc_t", ".ssh/authorized_keys")

	n.applyGrant(t, "other", "")
	n.expectType(t, "postgresql_etc_t", grants+"/other", grants+"/other/.current/key.pem")
	n.expectNoFinding(t)
}

func (n node) testRevocation(t *testing.T) {
	n.Must(t, loginAsAlice+" 'touch inside; exec sleep infinity' </dev/null >/dev/null 2>&1 &")
	n.Await(t, "test -e inside && pgrep -fx 'sleep infinity'")
	n.change(t, "gnt-cluster admin remove alice")
	n.Await(t, "! pgrep -fx 'sleep infinity'")
	n.Must(t, "! "+loginAsAlice+" true")
}

func (n node) expectModule(t *testing.T, want bool) {
	t.Helper()
	if modules := n.Must(t, "semodule -l"); strings.Contains(modules, "rolekey") != want {
		t.Fatalf("want the module rolekey: %v; loaded:\n%s", want, modules)
	}
}

func (n node) testRemoval(t *testing.T) {
	n.Must(t, "dpkg -r rolekey")
	n.expectModule(t, false)
	n.Must(t, restartPostgres+" && "+servesGrant)
}

// The machine has no compiler, so the scripts of `make install` get the files of the package.
func (n node) testMakeInstall(t *testing.T) {
	scripts, err := filepath.Glob("../../../tools/install/*.sh")
	if err != nil {
		t.Fatal(err)
	}
	for _, script := range scripts {
		n.Copy(t, script, "/root/install/"+filepath.Base(script))
	}
	n.Must(t, "restorecon -R "+grants+" && dpkg-deb -x rolekey.deb stage && install/place.sh stage '' /usr /etc")
	n.expectModule(t, true)
	n.expectType(t, "cert_t", grants+"/postgres/.current/key.pem")
	n.Must(t, "install/remove.sh '' /usr")
	n.expectModule(t, false)
}
