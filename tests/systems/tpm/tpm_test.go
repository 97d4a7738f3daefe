package tpm

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/qemu"
)

//testsum:alone these tests start real daemons
//testsum:noquick

const (
	credential = "/etc/credstore.encrypted/rolekey-lock"
	makeKeys   = "for name in alice bob carol; do age-keygen -o $name.key && age-keygen -y $name.key >$name.pub || exit; done"
	enroll     = "gnt-cluster unlock --enroll-tpm"
	unlock     = "gnt-cluster unlock --sealed alice | age -d -i alice.key | gnt-cluster unlock -"
	metrics    = `{ exec 3<>/dev/tcp/127.0.0.1/1815; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; cat <&3; }`
	// pipe is what release 0.2.0 documented. It seals an empty text if the identity is wrong.
	pipe = "gnt-cluster unlock --sealed alice | age -d -i %s.key | systemd-creds encrypt --with-key=tpm2 --name=rolekey-lock - " + credential
	// current succeeds if the credential has the lock key and no other. It loads the credential as
	// the unit of release 0.2.0 does.
	current = `test "$(systemd-run -qP --wait -p LoadCredentialEncrypted=rolekey-lock sh -c 'cat $CREDENTIALS_DIRECTORY/rolekey-lock')" = "$(gnt-cluster unlock --sealed alice | age -d -i alice.key)"`
)

// node is a cluster of one node.
type node struct {
	*qemu.Machine
	t *testing.T
}

// change runs a command that changes the cluster. The slow machine may miss its short wait.
func (n node) change(command string) string {
	n.t.Helper()
	return n.Must(n.t, command+" 2>&1 || test $? = 3")
}

func (n node) wantRefusal(command, want string) {
	n.t.Helper()
	r := n.Try(n.t, command)
	if r.Code == 0 || !strings.Contains(r.Stdout+r.Stderr, want) {
		n.t.Fatalf("# %s\nwant an error with %q, got exit code %d\n%s%s", command, want, r.Code, r.Stdout, r.Stderr)
	}
	n.t.Logf("# %s\n%s", command, r.Stderr)
}

func (n node) awaitMetric(line string) {
	n.t.Helper()
	n.Await(n.t, metrics+" | grep -x '"+line+"'")
}

// awaitIdle waits until the daemons of the only node have no pending work.
func (n node) awaitIdle() {
	n.t.Helper()
	n.Await(n.t, `noded status --json | tee /dev/stderr | grep '"pending": \[\]'`)
}

func (n node) awaitHealthy() {
	n.t.Helper()
	n.awaitIdle()
	n.Must(n.t, `out=$(gnt-cluster verify); code=$?; echo "$out"; test $code = 0 && grep -q 'unlock themselves with their TPM: node1' <<<"$out"`)
	n.Await(n.t, metrics+" | grep -cxE 'rolekey_tpm_(stale 0|enrolled 1)' | grep -x 2")
}

func (n node) awaitStale(reason string) {
	n.t.Helper()
	n.Await(n.t, `out=$(gnt-cluster verify); code=$?; echo "$out"; test $code = 1 && grep -q 'ERROR.*TPM does not unlock it.*`+reason+`' <<<"$out"`)
	n.awaitMetric("rolekey_tpm_stale 1")
}

func (n node) readLockID() string {
	n.t.Helper()
	return strings.TrimSpace(n.Must(n.t, "grep ^kek /var/lib/rolekey/masterd/keyring"))
}

// TestTPM boots each machine three times, since that is what takes the time.
func TestTPM(t *testing.T) {
	for _, release := range []int{13, 12} {
		t.Run(fmt.Sprint("Debian", release), func(t *testing.T) {
			n := node{qemu.Start(t, qemu.Options{Debian: release, TPM: true}), t}
			for _, step := range []func(){n.createCluster, n.enrollNode, n.survivePowerCut, n.reportStale, n.startLocked, n.endEnrollment, n.purgePackage} {
				step()
			}
		})
	}
}

func (n node) createCluster() {
	n.Install(n.t, machines.Deb(n.t))
	n.Must(n.t, makeKeys)
	n.wantRefusal(enroll, "a cluster that this machine is in")
	n.change("gnt-cluster init c.example.com --no-recovery-key")
	n.change("gnt-cluster admin add alice --recipient @alice.pub")
	n.change("gnt-cluster admin add bob --recipient @bob.pub")
	n.wantRefusal(enroll, "autolock is off")
	n.change("gnt-cluster modify --autolock=yes --identity alice.key")
}

func (n node) enrollNode() {
	n.Must(n.t, "mkdir hidden; mv /usr/lib/*/libtss2-esys.so* hidden; ldconfig")
	n.wantRefusal(enroll, "apt install libtss2-esys")
	n.Must(n.t, "mv hidden/* /usr/lib/x86_64-linux-gnu; ldconfig; mv /dev/tpmrm0 /dev/hidden; mv /dev/tpm0 /dev/hidden0")
	n.wantRefusal(enroll, "no TPM 2.0")
	n.Must(n.t, "mv /dev/hidden /dev/tpmrm0; mv /dev/hidden0 /dev/tpm0; test ! -e "+credential)
	n.Must(n.t, enroll)
	n.Must(n.t, current+" && cp "+credential+" first.cred")
	n.awaitHealthy()
}

// survivePowerCut removes one administrator and lets another expire.
func (n node) survivePowerCut() {
	first := n.readLockID()
	n.change("gnt-cluster admin remove bob")
	second := n.readLockID()
	if second == first {
		n.t.Fatal("the lock key has not changed")
	}
	n.Await(n.t, current)
	n.change("gnt-cluster admin add carol --recipient @carol.pub --until 30s")
	n.Await(n.t, "! grep -x '"+second+"' /var/lib/rolekey/masterd/keyring")
	n.awaitMetric("rolekey_tpm_stale 0") // on a busy host, the TPM can be too slow for the change
	n.PowerCut(n.t)                      // possibly before the credential has lost the old key
	n.awaitHealthy()
	n.Await(n.t, current)
	n.Must(n.t, "! grep -rlsF rklock1- /etc/credstore.encrypted /var/lib/rolekey /var/log/rolekey && ! journalctl | grep -F rklock1-")
}

func (n node) reportStale() {
	n.Must(n.t, "cp first.cred "+credential)
	n.awaitStale("earlier lock key")
	n.Must(n.t, enroll)
	n.awaitHealthy()

	n.Must(n.t, fmt.Sprintf(pipe, "bob"))
	n.awaitStale("holds no lock key")
	n.Must(n.t, fmt.Sprintf(pipe, "alice"))
	n.awaitHealthy()

	n.Must(n.t, "systemctl stop rolekey-tpm.socket")
	n.awaitStale("rolekey-tpm.socket does not answer")
	n.Must(n.t, "systemctl restart rolekey-tpm.socket")
	n.awaitHealthy()
}

// startLocked boots with a credential that is bound to a state which the machine does not reach again.
func (n node) startLocked() {
	n.Must(n.t, "tpm2_pcrextend 7:sha256="+strings.Repeat("ab", 32))
	n.awaitStale("TPM refuses")
	n.Must(n.t, enroll)
	n.PowerCut(n.t)
	n.awaitMetric("rolekey_locked 1")
	n.awaitMetric("rolekey_tpm_stale 1")
	n.wantRefusal(enroll, "is locked")
	n.Must(n.t, unlock)
	n.awaitStale("TPM refuses")
	n.Must(n.t, enroll)
	n.awaitHealthy()
}

func (n node) endEnrollment() {
	sealed := n.readLockID()
	n.Must(n.t, "rm "+credential)
	n.Await(n.t, "! grep -x '"+sealed+"' /var/lib/rolekey/masterd/keyring")
	n.awaitMetric("rolekey_tpm_enrolled 0")
	n.awaitIdle()
	n.Must(n.t, "gnt-cluster verify")
}

func (n node) purgePackage() {
	n.Must(n.t, enroll)
	n.Must(n.t, "! systemctl --failed | grep rolekey")
	n.Must(n.t, "dpkg --purge rolekey && test ! -e /run/rolekey-tpm.sock && test ! -e "+credential)
}
