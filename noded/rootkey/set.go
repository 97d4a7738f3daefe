// Package rootkey keeps the SSH keys with which root of this node logs in to the
// other nodes.
//
// A node has one key, or two while one replaces the other. A key is in a file, or only
// in the memory of noded, which then serves it to ssh as an agent. The candidate map
// lists the keys that open other nodes, and so decides which keys stay. In this package
// a "listed" key is one that the map lists for this node.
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

// Config is what a Set needs.
type Config struct {
	Dir      string                               // folder of the key files
	Now      func() time.Time                     // nil: the clock of the machine
	FileTime func(path string) (time.Time, error) // when a file was changed, by the same clock; nil: ask the file system
	Step     func(name string) error              // tests let a crash happen here; nil: none
}

// Set is the set of this node's SSH keys. It outlives the node's membership in
// a cluster. All methods may be called concurrently.
type Set struct {
	cfg  Config
	dir  sshkeys.KeyDir
	made maker

	mu        sync.Mutex
	memory    []Key              // keys that no file holds, the older one first
	listed    map[string]bool    // blobs of all keys that the map has listed since noded started
	known     []Key              // the keys at the last look
	recipient *sshkeys.Recipient // opens shared keys that the master sends; nil: not needed yet
	socket    string             // where ssh finds the agent
}

// Key is a private key that this node has.
type Key struct {
	Public  cluster.SSHKey
	Path    string    // of its file; "": the key is in memory
	Changed time.Time // when it was stored

	signer ssh.Signer
}

// Storage tells where the private half is.
func (k Key) Storage() cluster.SSHKeyStorage {
	if k.Path == "" {
		return cluster.StorageAgent
	}
	return cluster.StorageFile
}

// New returns the set of the keys in a folder. Recover prepares it for a node.
func New(cfg Config) *Set {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Set{cfg: cfg, dir: sshkeys.KeyDir{Path: cfg.Dir, Step: cfg.Step}, listed: map[string]bool{}}
}

// Wait waits until no key is being generated any more.
func (s *Set) Wait() { s.made.running.Wait() }

// Recover finishes what an earlier run of noded left incomplete. It also removes
// the public halves of keys that were only in the memory of that run.
func (s *Set) Recover(node cluster.NodeID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.dir.Tidy(node)
	_, publishErr := s.dir.Publish(s.publicInMemory(), node)
	_, lookErr := s.readKeys()
	return errors.Join(err, publishErr, lookErr)
}

// CompleteFiles finishes the files of keys that a failed write left incomplete, for example
// on a full disk. moved reports whether a key has another path afterwards.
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

// readKeys reads the folder and returns all keys: first those in files, then those in
// memory, the older one first in each group. It is unknown whether a key in a file
// is older than one in memory.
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

// refresh reads the folder again and returns the keys.
func (s *Set) refresh() []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	list, _ := s.readKeys()
	return slices.Clone(list)
}

// Held returns the keys that were found when the folder was last read. It reads no
// file.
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

// Newest returns the public half of the newest listed key, or of any key if none is
// listed. present is true if there is any key, or a key file without a usable key,
// or if the folder cannot be read.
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

// Signers returns all keys as signers, the listed ones first.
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

// Identities returns the files by which ssh chooses the listed keys, the newest
// first. agent is the socket of the agent that has their private halves, or "" if
// these are in the files.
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

// Strays lists other private keys in the folder. noded did not make them, so only
// root may remove them.
func (s *Set) Strays() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, _ := s.dir.Strays()
	return found
}
