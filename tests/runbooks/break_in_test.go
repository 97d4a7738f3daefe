package runbooks

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"rolekey/internal/paths"
	"rolekey/noded/system/systemtest"
	"rolekey/tests/harness/kit"
)

// ownFiles makes what the cluster's owners have before the break-in, in root's home.
const ownFiles = `
printf '[authority.services]\n[grant.db]\nto = ["tag:db"]\nsecret = "db-password"\n[grant.tls]\nto = ["tag:db"]\ncertificate = "services"\n' >grants.toml
printf '[grant.hosts]\nto = ["tag:db"]\nfile = "allowed-hosts"\n' >>grants.toml
echo 'app.example' >hosts.txt
echo 'old password' >old-password; echo 'new password' >new-password; echo 'new secret' >new-secret
for name in alice mallory forged; do
	openssl ecparam -name prime256v1 -genkey -noout -out $name.key
	openssl req -new -key $name.key -subj /CN=$name -out $name.csr
done
gnt-cluster modify --rapi-may-promote=no
gnt-cluster admin add alice --ssh-key alice.pub --recipient @alice.pub --csr alice.csr --permission write >alice.pem
gnt-cluster rapi-user add deploy --permission write --password-file old-password
gnt-node add-tags node4 db
echo 'old secret' | gnt-cluster secret set db-password
gnt-cluster file set allowed-hosts hosts.txt
gnt-cluster grants apply grants.toml`

// plantedAccess leaves every kind of access that root on the master can give, and hides the jobs.
const plantedAccess = `
gnt-cluster admin add mallory --ssh-key mallory.pub --recipient @mallory.pub --csr mallory.csr >mallory.pem
gnt-cluster admin modify alice --add-ssh-key forged.pub --recipient @forged.pub --csr forged.csr --permission admin >forged.pem
gnt-cluster rapi-user add monitor --permission admin --password-file old-password
gnt-cluster modify --rapi-may-promote=yes
gnt-node add-tags node2 db
(cat grants.toml; printf '[grant.copy]\nto = ["node:node2.example"]\nsecret = "db-password"\n') | gnt-cluster grants apply -
gnt-node add evil.example >evil.token
gnt-cluster rapi-user passwd deploy --permission admin
gnt-cluster unlock-key new >unlock.key
echo 'evil.example' | gnt-cluster file set allowed-hosts
echo 'evil.example' | gnt-cluster file set extra-hosts
gnt-job autoarchive all`

// breakIn is what an intruder has planted and copied.
type breakIn struct {
	*world
	home        string            // where the files of the scripts are
	alice       string            // her own SSH key
	keys        map[string]string // the intruder's SSH keys, by name
	session     session
	serviceKey  string            // the copied private key of a service
	authorities map[string]string // the content of files with the authorities whose keys were copied
}

// breakIn plants access of every kind on a healthy cluster, and checks that each works.
func (w *world) breakIn() *breakIn {
	w.T.Helper()
	in := &breakIn{world: w, home: filepath.Join(w.FindNode("node1").Root, "root"), keys: map[string]string{}, authorities: map[string]string{}}
	in.alice, _ = w.keypair("alice")
	for _, name := range []string{"mallory", "forged", "backup"} {
		in.keys[name], _ = w.keypair(name)
	}
	in.runScript("node1", ownFiles+plantedAccess)
	w.appendKey(w.FindNode("node2"), "backup")
	w.appendKey(w.FindNode("node2"), "mallory")
	in.session = w.openSession(in.keys["mallory"], "node2")
	for _, file := range []string{filepath.Join(w.FindNode("node4").Root, "var/lib/rolekey/node/ca.pem"), in.locateGrant("node4", "tls/ca.pem")} {
		in.authorities[file] = readOrEmpty(file)
	}
	in.serviceKey = readOrEmpty(in.locateGrant("node4", "tls/key.pem"))
	in.check(true)
	return in
}

func (in *breakIn) runScript(node, script string) string {
	in.T.Helper()
	return in.WantExit(0, node, "bash", "-euo", "pipefail", "-c", "cd '"+in.home+"'\n"+script).Stdout
}

func (in *breakIn) locateGrant(node, file string) string {
	return filepath.Join(paths.Layout{Root: in.FindNode(node).Root}.GrantsDir(), file)
}

func readOrEmpty(file string) string {
	text, _ := os.ReadFile(file) // a file that is missing holds nothing
	return string(text)
}

// shutOut follows the runbook to which another one must lead.
func (in *breakIn) shutOut(from string) {
	in.T.Helper()
	section, err := kit.Section(page(in.T), "Runbook: "+from)
	in.Check(err)
	if !strings.Contains(strings.Join(strings.Fields(section), " "), "**Go on with** `Runbook: after a break-in`_") {
		in.T.Fatalf("the runbook %q does not lead to the one after a break-in", from)
	}
	in.moved = append(in.moved, "revoke ID", "revoke "+in.listTokens()[0], "~/.ssh", "~/.ssh", "~/", in.home+"/", "$HOME/", in.home+"/")
	systemd := systemtest.Script{Root: in.FindNode("node4").Root}
	in.Check(systemd.Install(database, systemtest.Unit{CannotReload: true}))
	in.moved = append(in.moved, "systemctl ", "$ROLEKEY_ROOT/usr/bin/systemctl ")
	in.follow("after a break-in", pause{"systemctl try-restart", in.checkServiceRoot})
	if n := systemd.CountRestarts(database); n != 1 {
		in.T.Errorf("%s was restarted %d times", database, n)
	}
}

// database is the service of the grant tls, which names no unit.
const database = "postgresql.service"

// checkServiceRoot checks that a service which is restarted now does not load the old root.
func (in *breakIn) checkServiceRoot() {
	file := in.locateGrant("node4", "tls/ca.pem")
	if roots := readOrEmpty(file); roots == "" || strings.Contains(roots, in.authorities[file]) {
		in.T.Errorf("%s does not have the new root alone", file)
	}
}

// listTokens returns the IDs of the intruder's join tokens that are good.
func (in *breakIn) listTokens() (ids []string) {
	in.T.Helper()
	var list []struct{ ID, Name string }
	in.Check(json.Unmarshal([]byte(in.runScript(in.findMasterByCommand(), "gnt-node tokens list --json")), &list))
	for _, a := range list {
		if a.Name == "evil.example" {
			ids = append(ids, a.ID)
		}
	}
	return ids
}

func (w *world) findMasterByCommand() (name string) {
	w.T.Helper()
	w.await("a master", true, func() (err error) {
		name, err = w.askMaster()
		return err
	})
	return name
}

// isAccepted reports whether the remote API accepts the credentials in these options of curl.
func (in *breakIn) isAccepted(options string) bool {
	master := in.FindNode(in.findMasterByCommand())
	return in.runScript(master.Name, fmt.Sprintf("curl -sk -o /dev/null -w '%%{http_code}' %s https://%s:5080/2/nodes || true", options, master.Address)) == "200"
}

// isListed reports whether a command on the master prints a line that matches the pattern.
func (in *breakIn) isListed(command, pattern string) bool {
	return regexp.MustCompile(pattern).MatchString(in.runScript(in.findMasterByCommand(), command))
}

// opensNewBackup reports whether the private key in a file decrypts a new backup with the default
// recipients.
func (in *breakIn) opensNewBackup(key string) bool {
	script := "gnt-cluster backup - >probe.backup; gnt-cluster backup --verify probe.backup --identity " + key + " >/dev/null && echo opens || true"
	return in.isListed(script, "(?m)^opens$")
}

// canLogIn reports whether a key opens a node.
func (w *world) canLogIn(key, node string) bool {
	w.T.Helper()
	return w.canLogInFrom("node4", key, node)
}

func (w *world) canLogInFrom(from, key, node string) bool {
	w.T.Helper()
	r, err := w.Sh(w.Ctx, from, w.buildSSH(from, key, node, "true")...)
	if err != nil || r.Code != 0 && !strings.Contains(r.Stderr, "Permission denied") {
		w.T.Fatalf("login to %s: %v: %s", node, err, r.Stderr)
	}
	return r.Code == 0
}

// checkAuthorities fails while a node trusts an authority whose key the intruder has copied.
func (in *breakIn) checkAuthorities() error {
	for file, old := range in.authorities {
		if strings.Contains(readOrEmpty(file), old) {
			return fmt.Errorf("%s has the old authority", file)
		}
	}
	return nil
}

// tryAll tries every kind of access, and returns whether it works.
func (in *breakIn) tryAll() map[string]bool {
	works := map[string]bool{
		"open session":                in.session.isAlive(),
		"added user":                  in.isAccepted("-u 'monitor:old password'"),
		"copied password":             in.isAccepted("-u 'deploy:old password'"),
		"added certificate":           in.isAccepted("--cert mallory.pem --key mallory.key"),
		"certificate in alice's name": in.isAccepted("--cert forged.pem --key forged.key"),
		"join token":                  len(in.listTokens()) > 0,
		"added grant":                 readOrEmpty(in.locateGrant("node2", "copy/secret")) != "",
		"added tag":                   readOrEmpty(in.locateGrant("node2", "db/secret")) != "",
		"copied secret":               readOrEmpty(in.locateGrant("node4", "db/secret")) != "new secret",
		"copied key of a service":     readOrEmpty(in.locateGrant("node4", "tls/key.pem")) == in.serviceKey,
		"unlock key":                  in.opensNewBackup("unlock.key"),
		"replaced file":               readOrEmpty(in.locateGrant("node4", "hosts/allowed-hosts")) != "app.example\n",
		"added file":                  in.isListed("gnt-cluster file list", "extra-hosts"),
		"alice's raised permission":   in.isListed("gnt-cluster admin list -o name,permission", `alice\s+admin`),
		"a user's raised permission":  in.isListed("gnt-cluster rapi-user list -o name,permission", `deploy\s+admin`),
		"weaker setting":              strings.Contains(in.runScript(in.findMasterByCommand(), "gnt-cluster info"), "rapi may promote: True"),
	}
	for name, key := range in.keys {
		works["SSH key "+name] = in.canLogIn(key, "node2")
	}
	return works
}

// check checks that the intruder has every kind of access, or none. The owners keep theirs.
func (in *breakIn) check(open bool) {
	in.T.Helper()
	for kind, works := range in.tryAll() {
		if works != open {
			in.T.Errorf("%s: works is %t", kind, works)
		}
	}
	if !in.canLogIn(in.alice, "node2") {
		in.T.Error("alice cannot log in")
	}
	if open {
		return
	}
	in.await("the end of the old authorities", true, in.checkAuthorities)
	if !in.isAccepted("--cert alice.pem --key alice.key") || !in.isAccepted("-u 'deploy:new password'") {
		in.T.Error("the owners cannot use the remote API")
	}
	for name, opens := range map[string]bool{in.alice: true, in.keys["mallory"]: false, in.keys["forged"]: false} {
		if r, err := in.Sh(in.Ctx, in.findMasterByCommand(), "gnt-cluster", "backup", "--verify", filepath.Join(in.home, "cluster.backup"), "--identity", name); err != nil || (r.Code == 0) != opens {
			in.T.Errorf("the new backup with the key %s: %v: exit code %d: %s", name, err, r.Code, r.Stderr)
		}
	}
}
