package upgrade

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/consensus"
	"rolekey/noded/identity"
	"rolekey/seal"
	"rolekey/tests/harness/suite"
)

// misleading matches what must not be said about state of a newer release.
var misleading = regexp.MustCompile(`noded (leave|trust)|cluster init|damaged|no cluster`)

// saysUpgrade returns an error unless a text advises an upgrade, and nothing that destroys state.
func saysUpgrade(text string) error {
	if word := misleading.FindString(text); word != "" {
		return fmt.Errorf("%q is in:\n%s", word, text)
	}
	return lacks(text, "upgrade this node")
}

// advisesUpgrade checks what verify says about a node.
func (c *lab) advisesUpgrade(node string) error {
	out, err := c.onMaster("gnt-cluster", "verify")
	if err == nil {
		return errors.New("verify finds no error")
	}
	return cmp.Or(saysUpgrade(out), lacks(out, "What to do: upgrade "+node))
}

// laterState is state of a made-up later release on node3.
type laterState struct {
	name, file string // below var/lib/rolekey
	log        string // of the daemon that meets it
	serves     bool   // noded answers other nodes
	write      func(c *lab, path string)
}

var laterStates = []laterState{
	{"map", "map/current.json", nodedLog, true, replacer(`map.v3+json`, `map.v9+json`)},
	{"identity", "node/identity.json", nodedLog, false, replacer(`"format": 1`, `"format": 9, "colour": "red"`)},
	{"keyring", "masterd/keyring", masterdLog, true, replacer("keyring 1", "keyring 9")},
	{"raft command", "masterd/raft.db", masterdLog, true, (*lab).writeLaterCommands},
	{"snapshot", "masterd/snapshots", masterdLog, true, (*lab).writeLaterSnapshot},
}

// TestNewerState: whatever meets state of a later release advises an upgrade, and leaves it alone.
func TestNewerState(t *testing.T) {
	suite.Require(t, suite.Systems)
	c := up(t, Release{}, 3)
	token := c.admit()
	for _, s := range laterStates {
		t.Log(s.name)
		c.wantCleanVerify()
		c.must("stop", "node3")
		undo := c.setAside("node3")
		path := filepath.Join("var/lib/rolekey", s.file)
		s.write(c, path)
		written, logged := c.readAll("node3", path)+c.readAll("node3", path+"/*"), len(c.read("node3", s.log))
		c.must("start", "node3")
		c.await(s.name+" in the log", func() error { return saysUpgrade(c.read("node3", s.log)[logged:]) })
		c.checkCommands(s, token)
		if s.serves {
			c.await(s.name+" in verify", func() error { return c.advisesUpgrade("node3") })
		}
		c.must("stop", "node3")
		// raft notes its term in raft.db before it meets the command.
		if now := c.readAll("node3", path) + c.readAll("node3", path+"/*"); now != written && s.name != "raft command" {
			t.Errorf("the %s was changed", s.name)
		}
		undo()
		c.must("start", "node3")
	}
	c.wantCleanVerify()
	c.checkLaterInput(token)
}

// admit returns a join token.
func (c *lab) admit() (token string) {
	c.t.Helper()
	c.await("a join token", func() error {
		out, err := c.onMaster("gnt-node", "add", "spare.example")
		token = regexp.MustCompile(`rk1\.\S+`).FindString(out)
		return err
	})
	return token
}

// checkCommands runs on node3 what an administrator would try there.
func (c *lab) checkCommands(s laterState, token string) {
	c.t.Helper()
	commands := []string{
		"noded status", "noded join -", "noded leave --yes", "gnt-cluster init other.example --no-recovery-key --node-name node3.example",
		"gnt-node list", "gnt-job list", "gnt-cluster info", "gnt-cluster getmaster", "gnt-cluster verify", "gnt-cluster master-failover",
		"gnt-cluster recover --dry-run", "gnt-cluster backup - --recipient " + c.person.identity.Recipient().String(),
	}
	if out, _ := c.on("node3", "noded", "check"); misleading.MatchString(out) {
		c.t.Errorf("noded check, with a later %s:\n%s", s.name, out)
	}
	if s.log == nodedLog {
		commands = append(commands, "noded trust --yes "+cluster.DigestOf(nil).String())
	}
	for _, command := range commands {
		if err := c.checkAdvice(s, token, command); err != nil {
			c.t.Errorf("%s, with a later %s: %v", command, s.name, err)
		}
	}
}

// masterdAsk is how long noded waits for masterd to say that it has met state of a later release.
const masterdAsk = 500 * time.Millisecond

// checkAdvice runs a command on node3, which must advise an upgrade. If masterd alone knows the reason,
// a run does not count that was slow enough to have missed its answer.
func (c *lab) checkAdvice(s laterState, input, command string) (advice error) {
	c.t.Helper()
	c.await(command+" hears masterd", func() error {
		began := time.Now()
		out, _ := c.pipe(input, "node3", strings.Fields(command)...)
		if advice = saysUpgrade(out); s.log == masterdLog && time.Since(began) >= masterdAsk {
			return advice
		}
		return nil
	})
	return advice
}

// checkLaterInput tries a join token and backups of a later release.
func (c *lab) checkLaterInput(token string) {
	c.t.Helper()
	out, _ := c.pipe(strings.Replace(token, "rk1.", "rk9.", 1), "node3", "noded", "join", "-")
	if err := saysUpgrade(out); err != nil {
		c.t.Errorf("a later join token: %v", err)
	}
	plain := c.openBackup(c.backUp("backup"))
	level := fmt.Sprintf(`"feature_level":%d,"software"`, cluster.FeatureLevel)
	header := bytes.IndexByte(plain, '{')
	laterFormat := bytes.Clone(plain)
	laterFormat[header-5] = 9 // the header's length lies between them
	for name, later := range map[string][]byte{
		"format": laterFormat,
		"level":  bytes.Replace(plain, []byte(level), fmt.Appendf(nil, `"feature_level":%d,"colours"`, 10*cluster.FeatureLevel), 1),
	} {
		out, _ := c.onMaster("gnt-cluster", "backup", "--verify", c.sealBackup(later), "--identity", c.person.identityFile)
		if err := saysUpgrade(out); err != nil {
			c.t.Errorf("a backup of a later %s: %v", name, err)
		}
	}
}

func (c *lab) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *lab) openBackup(path string) []byte {
	sealed, err := os.ReadFile(path)
	c.check(err)
	r, err := age.Decrypt(bytes.NewReader(sealed), c.person.identity)
	c.check(err)
	var plain bytes.Buffer
	_, err = plain.ReadFrom(r)
	c.check(err)
	return plain.Bytes()
}

func (c *lab) sealBackup(plain []byte) (path string) {
	var sealed bytes.Buffer
	w, err := age.Encrypt(&sealed, c.person.identity.Recipient())
	c.check(err)
	_, err = w.Write(plain)
	c.check(errors.Join(err, w.Close()))
	return c.file("later.backup", sealed.Bytes())
}

// setAside copies the state of a stopped node, and returns what puts the copy back.
func (c *lab) setAside(node string) (undo func()) {
	state, aside := filepath.Join(c.root(node), "var/lib/rolekey"), filepath.Join(c.t.TempDir(), "state")
	c.check(exec.Command("cp", "-a", state, aside).Run())
	return func() {
		c.check(os.RemoveAll(state))
		c.check(exec.Command("cp", "-a", aside, state).Run())
	}
}

func replacer(old, later string) func(*lab, string) {
	return func(c *lab, path string) {
		text := c.read("node3", path)
		c.check(lacks(text, old))
		c.write("node3", path, strings.Replace(text, old, later, 1))
	}
}

// openKeyring opens the keyring of node3.
func (c *lab) openKeyring() (paths.Layout, *seal.Keyring) {
	at := paths.Layout{Root: c.root("node3")}
	var id identity.Identity
	c.check(json.Unmarshal([]byte(c.read("node3", "var/lib/rolekey/node/identity.json")), &id))
	ring, err := seal.OpenLocked(at.Keyring(), seal.Context{Cluster: id.Cluster, Node: id.Node, Incarnation: id.Incarnation}, seal.LockKey{})
	c.check(err)
	return at, ring
}

// writeLaterCommands gives the last command in the log a later format.
func (c *lab) writeLaterCommands(string) {
	at, ring := c.openKeyring()
	store, err := consensus.OpenStore(consensus.StoreConfig{Path: at.RaftDB(), Sealer: ring})
	c.check(err)
	index, err := store.LastIndex()
	c.check(err)
	var entry raft.Log
	for ; len(entry.Data) == 0 || entry.Type != raft.LogCommand; index-- {
		c.check(store.GetLog(index, &entry))
	}
	entry.Data[0] = 9
	c.check(errors.Join(store.StoreLog(&entry), store.Close()))
}

func (c *lab) writeLaterSnapshot(string) {
	at, ring := c.openKeyring()
	snapshots, err := consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: at.SnapshotDir(), Keyring: ring})
	c.check(err)
	sink, err := snapshots.Create(raft.SnapshotVersionMax, 2, 1, raft.Configuration{}, 1, nil)
	c.check(err)
	_, err = sink.Write([]byte("\x63{}"))
	c.check(errors.Join(err, sink.Close()))
}
