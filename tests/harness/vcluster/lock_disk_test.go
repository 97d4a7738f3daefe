package vcluster

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/seal"
	"rolekey/tests/harness/suite"
)

// Autolock returns the change that locks or unlocks the candidates' disks.
func Autolock(on bool) Change { return Change{ID: opcode.ClusterLock, On: &on} }

// recipient gives a person a recipient key, and returns the private half.
func (c *Cluster) recipient(name string) *age.X25519Identity {
	c.t.Helper()
	id, err := age.GenerateX25519Identity()
	c.must(err)
	a := state.Admin{Name: name, Recipient: id.Recipient().String()}
	c.Await(Limit, func() error {
		m, err := c.one()
		if err != nil {
			return err
		}
		return m.Masterd().Change(c.t.Context(), state.KindAdmin, state.AdminChange{Name: name, Set: &a}, "test", rpc.NewRequestID())
	})
	return id
}

func (n *Node) sealContext() seal.Context {
	n.c.t.Helper()
	v, err := n.View()
	n.c.must(err)
	return seal.Context{Cluster: v.Cluster, Node: v.Node, Incarnation: v.Incarnation}
}

// scalar returns the bytes of a private key that every encoding of it contains.
func scalar(key any) ([]byte, error) {
	switch k := key.(type) {
	case *ecdsa.PrivateKey:
		return k.Bytes()
	case ed25519.PrivateKey:
		return k.Seed(), nil
	case *ed25519.PrivateKey:
		return k.Seed(), nil
	}
	return nil, fmt.Errorf("a key of type %T", key)
}

// caKey returns the private key of the authority that issues certificates.
func (c *Cluster) caKey() []byte {
	c.t.Helper()
	st, err := c.State()
	c.must(err)
	key, err := x509.ParsePKCS8PrivateKey(st.CA.Key.Reveal())
	c.must(err)
	secret, err := scalar(key)
	c.must(err)
	return secret
}

// valid returns all secrets that are in force and locked, by name. Alice opens the keyrings.
func (c *Cluster) valid(alice *age.X25519Identity) map[string][]byte {
	c.t.Helper()
	st, err := c.State()
	c.must(err)
	secrets := map[string][]byte{"CA": c.caKey()}
	for _, k := range st.Shared {
		key, err := ssh.ParseRawPrivateKey(k.Private.Reveal())
		c.must(err)
		secrets["shared SSH key"], err = scalar(key)
		c.must(err)
	}
	if st.Grants != nil {
		for i, root := range st.Grants.Authorities[0].Roots {
			key, err := x509.ParsePKCS8PrivateKey(root.Key.Reveal())
			c.must(err)
			secrets[fmt.Sprintf("root %d of an authority for services", i)], err = scalar(key)
			c.must(err)
		}
	}
	for _, cand := range st.Candidates() {
		n := c.ByID(cand.UUID)
		sealed, err := os.ReadFile(filepath.Join(n.at.MasterdDir(), "unlock", "alice"))
		c.must(err)
		text, err := recipients.Open(sealed, alice)
		c.must(err)
		secrets["lock key of "+n.Short()] = bytes.TrimSpace(text)
		lock, err := seal.ParseLockKey(text, n.sealContext())
		c.must(err)
		ring, err := seal.OpenLocked(n.at.Keyring(), n.sealContext(), lock)
		c.must(err)
		seed, err := ring.OpenFile(n.at.SigningKey(), "signing-key")
		c.must(err)
		secrets["signing key of "+n.Short()] = seed.Reveal()
		pem, err := ring.OpenFile(n.at.CandidateKey(), "candidate-key")
		c.must(err)
		client, err := pki.ParseKey(pem)
		c.must(err)
		secrets["client key of "+n.Short()], err = scalar(client)
		c.must(err)
	}
	return secrets
}

// forms returns a secret as it may stand in a file: raw, hex, and base64 in each alignment.
func forms(secret []byte) [][]byte {
	out := [][]byte{secret, []byte(hex.EncodeToString(secret)), bytes.ToUpper([]byte(hex.EncodeToString(secret)))}
	for skip := range 3 { // whole groups of three bytes look the same in any text
		whole := secret[skip : skip+(len(secret)-skip)/3*3]
		out = append(out, []byte(base64.StdEncoding.EncodeToString(whole)), []byte(base64.URLEncoding.EncodeToString(whole)))
	}
	return out
}

// reveals returns the names of the secrets that a text contains.
func reveals(text []byte, secrets map[string][]byte) (names []string) {
	for name, s := range secrets {
		if slices.ContainsFunc(forms(s), func(f []byte) bool { return bytes.Contains(text, f) }) {
			names = append(names, name)
		}
	}
	return names
}

// search looks for secrets in all files of a node, except those in memory.
func (n *Node) search(secrets map[string][]byte) {
	n.c.t.Helper()
	n.c.must(filepath.WalkDir(n.at.Root, func(path string, d fs.DirEntry, err error) error {
		if path == n.at.RunDir() {
			return fs.SkipDir
		}
		if errors.Is(err, fs.ErrNotExist) || err == nil && !d.Type().IsRegular() {
			return nil
		}
		if err != nil {
			return err
		}
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if names := reveals(text, secrets); len(names) > 0 {
			n.c.t.Errorf("%s: %s reveals the %v", n.Short(), path, names)
		}
		return err
	}))
}

// pages calls f for every key and value in a file of bbolt, also in pages that are free.
func pages(db []byte, f func(key, value []byte)) {
	const leaf, head = 2, 16
	size := os.Getpagesize()
	for at := 0; at+size <= len(db); at += size {
		page := db[at:]
		if binary.NativeEndian.Uint16(page[8:]) != leaf {
			continue
		}
		for i := range int(binary.NativeEndian.Uint16(page[10:])) {
			if head*(i+2) > len(page) {
				break
			}
			e := page[head*(i+1):]
			pos, k, v := int(binary.NativeEndian.Uint32(e[4:])), int(binary.NativeEndian.Uint32(e[8:])), int(binary.NativeEndian.Uint32(e[12:]))
			if pos+k+v <= len(e) {
				f(e[pos:pos+k], e[pos+k:pos+k+v])
			}
		}
	}
}

// decrypted returns all entries of raft's log in a file that a keyring opens, also deleted
// ones.
func (c *Cluster) decrypted(path string, ring *seal.Keyring) (text []byte) {
	c.t.Helper()
	db, err := os.ReadFile(path)
	c.must(err)
	pages(db, func(key, value []byte) {
		if len(key) != 8 {
			return
		}
		if entry, err := ring.Open("raft-log", binary.BigEndian.Uint64(key), value); err == nil {
			text = append(text, entry...)
		}
	})
	return text
}

// oldRing copies the keyring of a node while it is readable. Later it is in free blocks of
// the disk, where a thief finds it.
func (n *Node) oldRing() *seal.Keyring {
	n.c.t.Helper()
	text, err := os.ReadFile(n.at.Keyring())
	n.c.must(err)
	path := filepath.Join(n.c.dir, "found-"+n.Short())
	n.c.must(os.WriteFile(path, text, 0o600))
	ring, err := seal.OpenLocked(path, n.sealContext(), seal.LockKey{})
	n.c.must(err)
	return ring
}

// found is what a thief finds among the deleted files of a node: the keyring from the time
// when it was readable, and all that it opens.
type found struct {
	n    *Node
	ring *seal.Keyring
	mu   sync.Mutex
	text []byte
}

func (n *Node) find() *found {
	f := &found{n: n, ring: n.oldRing()}
	f.look()
	return f
}

// look reads the file of raft's log as it is now.
func (f *found) look() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.text = append(f.text, f.n.c.decrypted(f.n.at.RaftDB(), f.ring)...)
}

// reveals returns the names of the secrets that were found.
func (f *found) reveals(secrets map[string][]byte) []string {
	f.look()
	return reveals(f.text, secrets)
}

// TestG9DiskRevealsNothing: after --autolock=yes, no secret that is still valid is on the
// disk of a candidate, even for a thief who finds deleted files.
func TestG9DiskRevealsNothing(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, mode := range []cluster.SSHKeyMode{cluster.KeyPerCandidate, cluster.KeyShared} {
		t.Run(string(mode), func(t *testing.T) { diskRevealsNothing(t, mode) })
	}
}

func diskRevealsNothing(t *testing.T, mode cluster.SSHKeyMode) {
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		alice := c.recipient("alice")
		c.Must(Change{ID: opcode.ClusterSetParams, KeyMode: mode})
		c.Must(Change{ID: opcode.ClusterRenewCrypto, NewCA: true}) // its key is then in raft's log
		c.offer()
		st, err := c.State()
		c.must(err)
		deleted := map[cluster.NodeID]*found{}
		var keys []cluster.SSHKey
		for _, n := range st.Candidates() {
			deleted[n.UUID] = c.ByID(n.UUID).find()
			keys = append(keys, n.Keys.SSH...)
			if len(deleted[n.UUID].reveals(map[string][]byte{"CA": c.caKey()})) == 0 {
				t.Fatal("the search does not find the CA's key in a readable log")
			}
		}
		if text := fmt.Sprint(c.Must(Autolock(true)).Log); !strings.Contains(text, "These secrets of services were readable on the disks: token.") {
			t.Errorf("nobody is told to replace the secrets: %s", text)
		}
		c.Must(Candidate(c.Node(4), true)) // its disk is locked from the beginning
		c.Settle()
		secrets := c.valid(alice)
		st, err = c.State()
		c.must(err)
		for _, cand := range st.Candidates() {
			n := c.ByID(cand.UUID)
			n.search(secrets)
			if f := deleted[n.ID]; f != nil && len(f.reveals(secrets)) > 0 {
				t.Errorf("%s: deleted files reveal the %v", n.Short(), f.reveals(secrets))
			}
			if _, err := os.Lstat(n.at.SSHKey()); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: there is an SSH key on the disk: %v", n.Short(), err)
			}
			for _, k := range cand.Keys.SSH {
				if slices.ContainsFunc(keys, k.Equal) {
					t.Errorf("%s has the SSH key that was on its disk", n.Short())
				}
			}
		}
	})
}

// TestG9LateCandidate: a candidate that was away writes the renewed keys to its disk before
// it locks its data. So the master renews them once more.
func TestG9LateCandidate(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		alice := c.recipient("alice")
		late := c.others(1)[0]
		deleted := late.find()
		late.Stop()
		if j := c.Must(Autolock(true)); string(j.OpResult[0]) != fmt.Sprintf(`[["not_locked","%s"]]`, late.Name) {
			t.Errorf("result %s", j.OpResult[0])
		}
		first := c.caKey()
		look := func() error { deleted.look(); return nil } // before each write
		late.disk.Store(&look)
		late.Start()
		c.Await(20*Limit, func() error {
			st, err := c.State()
			if err != nil {
				return err
			}
			if len(st.Lock.Exposed) > 0 {
				return errors.New("its disk is exposed")
			}
			return idle(st)
		})
		c.Settle()
		late.disk.Store(nil)
		secrets := c.valid(alice)
		late.search(secrets)
		if len(deleted.reveals(map[string][]byte{"CA": first})) == 0 {
			t.Error("the first new key of the CA was never readable on the disk, so this test shows nothing")
		}
		if names := deleted.reveals(secrets); len(names) > 0 {
			t.Errorf("deleted files reveal the %v", names)
		}
	})
}

// TestG9LostKeysNeedAnAdministrator: whoever has a stolen disk and the network could start
// it without the locked keys. It gets no others, until an administrator takes the node out
// and back.
func TestG9LostKeysNeedAnAdministrator(t *testing.T) {
	suite.Require(t, suite.Slow)
	Run(t, 4, Options{}, func(t *testing.T, c *Cluster) {
		c.recipient("alice")
		c.Must(Autolock(true))
		n := c.others(1)[0]
		before, err := c.State()
		c.must(err)
		n.PowerOff()
		c.must(os.RemoveAll(n.at.MasterdDir()))
		c.must(os.Mkdir(n.at.MasterdDir(), 0o700))
		c.Heal()
		n.Start()
		c.Pass(3 * time.Minute)
		st, err := c.State()
		c.must(err)
		old, now := before.Node(n.ID).Keys, st.Node(n.ID).Keys
		if now == nil || !slices.Equal(now.Client, old.Client) || !slices.Equal(now.Signing, old.Signing) || !slices.EqualFunc(now.SSH, old.SSH, cluster.SSHKey.Equal) {
			t.Errorf("the map lists other keys of it")
		}
		if _, err := os.Lstat(n.at.RaftDB()); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("it got the replicated state: %v", err)
		}
		c.Must(Offline(n, true))
		c.Must(Offline(n, false))
	})
}
