package host

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
	"rolekey/tools/ganeti"
	"rolekey/tools/ganeti/ganetitest"
)

func TestTrialOfAPin(t *testing.T) {
	t.Parallel()
	const unread, ignored = "does not read", "would ignore"
	for _, c := range []struct{ system, user, want string }{
		{"Include ssh_config.d/*.conf\nHost *\n  HostKeyAlgorithms +ssh-rsa\n", "Host other\n  Port 2\n", ""},
		{"Host *\r\n\tinclude=\"nested\"\r\n", "", ""},
		{"Host *\n  SendEnv LANG\n", "", unread},
		{"#Include ssh_config.d/*.conf\n", "", unread},
		{"Host other\nInclude ssh_config.d/*.conf\n", "", unread},
		{"HostKeyAlgorithms +ssh-rsa\nInclude ssh_config.d/*\n", "", ignored},
		{"Include ssh_config.d/*.conf\n", "HostKeyAlgorithms +ssh-rsa\n", ignored},
	} {
		m := newMachine(t)
		m.write(clientConfigFile, c.system)
		m.write("/etc/ssh/nested", "Include ssh_config.d/*.conf")
		m.write("/root/.ssh/config", c.user)
		found, err := m.tryPin(t.Context(), "localhost")
		if err != nil || len(found) != min(len(c.want), 1) || !strings.Contains(showJSON(found), c.want) || m.exists(pinsFile) {
			t.Errorf("%q: %v, %v", c, found, err)
		}
	}
}

func TestWrongPinIsPredictedAndCanBeRemoved(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	w, other := newLoginWorld(t), ganetitest.MakeKey("not presented")
	w.write("/var/lib/ganeti/ssconf_ssh_ports", fmt.Sprintf("localhost=%d\n", w.node.SSHPort))
	for key, want := range map[string]int{formatKey(w.readOwnHostKey()): 0, other: 1} {
		w.write(ownHostKey, key)
		if found, err := w.PredictPins(t.Context()); err != nil || len(found) != want || want > 0 && found[0].Uncertain {
			t.Errorf("%v, %v; want %d", found, err, want)
		}
	}
	key, err := sshkeys.ParsePublicLine([]byte(other))
	must(t, err)
	w.saveHostKeys(key)
	must(t, errors.Join(w.OfferOwnKey(t.Context(), true), w.PinHostKeys(t.Context())))
	expectError(t, w.runGanetiSSH(), hostKeyRefused)
	must(t, w.callRemote(SSHOptions{}))
	w.expectProof(ganeti.SiteKeys, "")
	w.write("/var/lib/rolekey/ganeti/mode", "full")
	expectError(t, w.callRemote(SSHOptions{}), hostKeyRefused)
}

func TestIdentitiesAreFoundWhereverSSHFindsThem(t *testing.T) {
	suite.Require(t, suite.Slow)
	t.Parallel()
	m := newMachine(t)
	m.makeKey("/root/.ssh/id_rsa", "rsa")
	m.write("/root/.ssh/id_rsa.pub", ganetitest.MakeKey("another key"))
	m.makeKey("/root/.ssh/cluster", "ecdsa")
	m.makeKey("/root/.ssh/unused", "ecdsa")
	m.makeKey("/var/lib/rolekey/ssh/id", "ed25519")
	m.write(clientConfigFile, "IdentityFile ~/.ssh/cluster\nIdentityFile "+m.layout.SSHKey()+"\n")
	must(t, exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-a", "1", "-N", "passphrase", "-f", m.inRootSSH("locked")).Run())
	must(t, os.Symlink("locked", m.inRootSSH("id_ed25519")))
	m.write("/root/.ssh/id_dsa", "a key that cannot be parsed")
	var facts ganeti.Facts
	facts.Identities, facts.Unproved = m.listIdentities(t.Context(), "localhost")
	if len(facts.Unproved) != 1 || facts.Unproved[0] != m.inRootSSH("id_dsa") {
		t.Errorf("got %q as not proved, want id_dsa", facts.Unproved)
	}
	for node, want := range map[ganeti.Node]int{{Name: "localhost", Candidate: true}: 3, {Name: "localhost"}: 2, {Name: "other"}: 0} {
		if got := ganeti.ListIdentities(node, facts); len(got) != want {
			t.Errorf("%+v has %d keys, want %d", node, len(got), want)
		}
	}
}

func TestRetiredLinesReturnToTheirFilesOnce(t *testing.T) {
	t.Parallel()
	m, key := newMachine(t), ganetitest.MakeKey("site")
	files := map[string]string{"/root/.ssh/authorized_keys": "# the site's\n" + key + " root@node1\n", "/root/.ssh/authorized_keys2": `from="192.0.2.1" ` + key + "\n"}
	for path, text := range files {
		m.write(path, text)
	}
	record := ganeti.Record{KeysBy: ganeti.ManagedBySite}.MakeSuccessor(ganeti.Config{UUID: testUUID}, time.Now())
	retire := func() error { return m.RetireKeys(t.Context(), []string{ganetitest.DescribeLine(key).Fingerprint}) }
	must(t, errors.Join(m.StoreRecord(t.Context(), record), retire(), m.RestoreRetired(t.Context()), m.RestoreRetired(t.Context())))
	for path, text := range files {
		m.expectFile(path, text)
	}
	if got, err := m.readRecord(); err != nil || showJSON(got) != showJSON(record) {
		t.Errorf("%+v, %v", got, err)
	}
	must(t, errors.Join(retire(), m.ClearRecord(t.Context()), m.RestoreRetired(t.Context())))
	m.expectFile("/root/.ssh/authorized_keys", "# the site's\n")
	for _, text := range []string{"", `{"format": 2}`, `{"format": 1, "keys_by": "other"}`} {
		m.write("/var/lib/rolekey/ganeti/record.json", text)
		_, err := m.readRecord()
		expectError(t, err, "is damaged")
	}
}
