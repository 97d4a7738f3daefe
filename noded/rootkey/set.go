// Package rootkey manages the SSH keys with which this node's root account logs in to other nodes.
//
// A node has one key, or two while one replaces the other. A key is stored in a file, or only in the
// memory of noded, which then acts as an SSH agent. The candidate map lists the keys that give access
// to other nodes, and so determines which keys are kept. In this package, a "listed" key is one that
// the map lists for this node.
package rootkey

import (
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/sshkeys"
)

// Config holds the settings and dependencies of a Set.
type Config struct {
	Dir string           // directory of the key files
	Now func() time.Time // nil means time.Now

	// FileTime returns when a file was last changed, on the same clock as Now. If it is nil, the file
	// system's timestamp is used.
	FileTime func(path string) (time.Time, error)

	// Step is a hook with which tests simulate a crash between file operations. It may be nil.
	Step func(name string) error
}

// Set is the set of this node's SSH keys. It outlives the node's membership in
// a cluster. All methods may be called concurrently.
type Set struct {
	cfg  Config
	dir  sshkeys.KeyDir
	made maker

	mu        sync.Mutex
	memory    []Key              // keys that exist only in memory, oldest first
	listed    map[string]bool    // blobs of all keys that the map has listed since noded started
	known     []Key              // result of the latest readKeys
	recipient *sshkeys.Recipient // decrypts shared keys from the master; nil until first needed
	socket    string             // path of the SSH agent's socket
}

// Key is a private key that this node has.
type Key struct {
	Public  cluster.SSHKey
	Path    string    // path of the key file, or "" if the key is only in memory
	Changed time.Time // when the key was stored

	signer ssh.Signer
}

// Storage returns where the private key is kept: in a file, or in the agent's memory.
func (k Key) Storage() cluster.SSHKeyStorage {
	if k.Path == "" {
		return cluster.StorageAgent
	}
	return cluster.StorageFile
}

// New returns the Set for the keys in cfg.Dir. Call Recover to prepare it for use by a node.
func New(cfg Config) *Set {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Set{cfg: cfg, dir: sshkeys.KeyDir{Path: cfg.Dir, Step: cfg.Step}, listed: map[string]bool{}}
}

// Wait waits for any key generation in the background to finish.
func (s *Set) Wait() { s.made.running.Wait() }

// Recover completes the changes to key files that an earlier run of noded left unfinished. It also
// removes the public key files of keys that existed only in the memory of that run.
func (s *Set) Recover(node cluster.NodeID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.dir.Tidy(node)
	_, publishErr := s.dir.Publish(s.publicInMemory(), node)
	_, lookErr := s.readKeys()
	return errors.Join(err, publishErr, lookErr)
}

// CompleteFiles repairs key files that a failed write left incomplete, for example on a full disk.
// moved reports whether the path of any key has changed.
func (s *Set) CompleteFiles(node cluster.NodeID) (moved bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.known
	err = s.dir.Tidy(node)
	after, lookErr := s.readKeys()
	return !slices.EqualFunc(before, after, func(a, b Key) bool { return a.Path == b.Path }), errors.Join(err, lookErr)
}

func (s *Set) publicInMemory() (list []cluster.SSHKey) {
	for _, k := range s.memory {
		list = append(list, k.Public)
	}
	return list
}

// readKeys rereads the key directory, updates s.known, and returns all keys: first those in files, then
// those in memory, oldest first within each group. The order says nothing about age across the two
// groups.
func (s *Set) readKeys() ([]Key, error) {
	files, err := s.dir.Held()
	var list []Key
	for _, f := range files {
		if s.cfg.FileTime != nil {
			if t, err := s.cfg.FileTime(f.Path); err == nil {
				f.Changed = t
			}
		}
		list = append(list, Key{f.Key, f.Path, f.Changed, f.Signer})
	}
	s.known = append(list, s.memory...)
	return s.known, err
}

// refresh rereads the key directory and returns all keys.
func (s *Set) refresh() []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	list, _ := s.readKeys()
	return slices.Clone(list)
}

// Held returns the keys as of the last time that the key directory was read. It does no I/O.
func (s *Set) Held() []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.known)
}

func (s *Set) inMemory() []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.memory)
}

// Newest returns the public half of this node's newest key among the given ones. If the node holds none
// of them, Newest returns any key that the node does hold. The second result is true if the node has
// any key, if a key file exists but is unusable, or if the directory cannot be read.
func (s *Set) Newest(listed []cluster.SSHKey) (key *cluster.SSHKey, present bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, err := s.dir.Present()
	present = len(found) > 0 || err != nil || len(s.memory) > 0
	list, _ := s.readKeys()
	for _, k := range list {
		if key == nil || slices.ContainsFunc(listed, k.Public.Equal) || !slices.ContainsFunc(listed, key.Equal) {
			key = &k.Public
		}
	}
	return key, present
}

// Signers returns signers for all keys. The signers for the given public keys come first.
func (s *Set) Signers(listed []cluster.SSHKey) []ssh.Signer {
	var first, last []ssh.Signer
	for _, k := range s.refresh() {
		if slices.ContainsFunc(listed, k.Public.Equal) {
			first = append(first, k.signer)
		} else {
			last = append(last, k.signer)
		}
	}
	return append(first, last...)
}

// Identities returns the identity files that ssh needs to use the given keys, newest first. For an
// in-memory key, the file holds only the public key, and the second result is the path of the SSH
// agent's socket. That path is "" if all private keys are in files.
func (s *Set) Identities(node cluster.NodeID, listed []cluster.SSHKey) (files []string, agent string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	list, err := s.readKeys()
	public := s.publicInMemory()
	named, publishErr := s.dir.Publish(public, node)
	if publishErr != nil {
		return nil, "", errors.Join(err, publishErr)
	}

	for _, l := range slices.Backward(listed) {
		for _, k := range list {
			switch i := slices.IndexFunc(public, k.Public.Equal); {
			case !l.Equal(k.Public):
			case k.Path != "":
				files = append(files, k.Path)
			case i >= 0:
				files = append(files, named[i])
				agent = s.socket
			}
		}
	}
	return files, agent, err
}

// Files lists the key files, including those without a usable key.
func (s *Set) Files() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, _ := s.dir.Present()
	return found
}

// Strays lists the private keys in the key directory that noded did not create. Removing them is left
// to the administrator.
func (s *Set) Strays() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, _ := s.dir.Strays()
	return found
}
