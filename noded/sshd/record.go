package sshd

import (
	"bytes"
	"encoding/json"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/sshkeys"
)

// Names of files in the node directory. Package sshfiles writes placesFile, which lists the key files
// that it has used.
const (
	recordFile = "sshd-settings.json"
	placesFile = "authorized_keys_files"
)

const recordFormat = 1

// record holds the sshd settings with which the cluster's keys were last written. noded keeps using
// them until there is evidence of a change. An unknown account name, a stopped sshd or a failed version
// query is not such evidence.
type record struct {
	Format   int              `json:"format"`
	Account  recordedAccount  `json:"account"`
	Files    []string         `json:"files"`              // the files that got the cluster's keys
	Skipped  []string         `json:"skipped,omitempty"`  // unused key files that sshd reads before Files
	Listener *recordedProcess `json:"listener,omitempty"` // the last listening sshd seen; nil if none
	Version  recordedVersion  `json:"version,omitzero"`
}

type recordedAccount struct {
	Name string `json:"name"`
	UID  int    `json:"uid"`
	GID  int    `json:"gid"`
	Home string `json:"home"`
}

type recordedProcess struct {
	PidFile string   `json:"pid_file"`
	Options []string `json:"options,omitempty"`
}

type recordedVersion struct {
	Major int `json:"major"`
	Minor int `json:"minor"`
}

// isInferred reports whether r was reconstructed by inferRecord rather than saved. In that case
// r.Skipped is unknown.
func (r record) isInferred() bool { return r.Format == 0 }

// recordStore keeps the record in memory, so that it is available even while it cannot be saved to
// disk.
type recordStore struct {
	mu      sync.Mutex // lock order: Server.mu first, then this mutex
	current *record    // nil until the record is first read
	unsaved bool
}

func (s *Server) locateRecord() string { return filepath.Join(s.cfg.Paths.NodeDir(), recordFile) }

// recallRecord returns the settings with which the cluster's keys were last written, and reads them
// from disk on first use. The result is empty if noded has never written keys on this machine.
func (s *Server) recallRecord() record {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	if s.store.current == nil {
		s.store.current = new(s.readRecord())
	}
	return *s.store.current
}

func (s *Server) readRecord() (r record) {
	text, err := atomicfile.ReadSmall(s.locateRecord())
	if err == nil && json.Unmarshal(text, &r) == nil && r.Format == recordFormat && r.Account.Name != "" {
		return r
	}
	if err != nil || text != nil {
		s.cfg.Log.Warn("the record of sshd's settings is damaged; noded starts from the file that has the cluster's keys", zap.Error(err))
	}
	return s.inferRecord()
}

// inferRecord reconstructs a missing or damaged record. It derives the key files and the account from
// the files that an earlier run of noded has written.
func (s *Server) inferRecord() (r record) {
	dropIn, _ := atomicfile.ReadSmall(s.cfg.Paths.SSHDAuthInfo()) // an unreadable file is treated as empty
	places, _ := atomicfile.ReadSmall(filepath.Join(s.cfg.Paths.NodeDir(), placesFile))
	r.Files = slices.DeleteFunc(strings.Split(string(places), "\n"), lacksBlock)

	u, err := user.Lookup(inferAccount(listLocalAccounts(), dropIn, r.Files))
	if err != nil {
		return r
	}
	if a, err := s.describeUser(u); err == nil {
		r.Account = recordedAccount(a)
		if len(places) == 0 {
			r.Files = slices.DeleteFunc(listDefaultFiles(a), lacksBlock)
		}
	}
	return r
}

// inferAccount returns the name of the account that an earlier run of noded managed, or "". It first
// looks for the account that matches dropIn, the content of the ExposeAuthInfo drop-in. If none
// matches, it takes the account whose .ssh directory contains the newest key file. The argument files
// lists the key files, newest last.
func inferAccount(accounts []localAccount, dropIn []byte, files []string) string {
	for _, a := range accounts {
		if text, err := sshkeys.AuthInfoDropIn(a.Name); err == nil && bytes.Equal(text, dropIn) {
			return a.Name
		}
	}
	for _, a := range accounts {
		if len(files) > 0 && filepath.Dir(files[len(files)-1]) == filepath.Join(a.Home, ".ssh") {
			return a.Name
		}
	}
	return ""
}

func lacksBlock(path string) bool {
	text, _ := atomicfile.ReadPlainStart(path, sshkeys.MaxFile) // an unreadable file is treated as empty
	return !bytes.Contains(text, []byte("# BEGIN ROLEKEY "))
}

// RecordSettings records on disk that the cluster's keys have been written with the settings in set. If
// saving fails, the record is still used until noded stops, and the next call tries again. Calls must
// not overlap.
func (s *Server) RecordSettings(set *Settings) {
	if isFallback := set.Answer == 0; isFallback {
		return
	}

	r := record{Format: recordFormat, Account: recordedAccount(set.Account), Skipped: set.skipped, Version: recordedVersion(set.version)}
	for _, f := range set.Targets {
		r.Files = append(r.Files, f.Path)
	}

	s.mu.Lock()
	r.Listener = s.recallRecord().Listener
	if s.problem == nil {
		r.Listener = s.recallListener()
	}
	s.mu.Unlock()

	err := writeRecord(s.locateRecord(), r)
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	if err != nil && !s.store.unsaved {
		s.cfg.Log.Warn("the record of sshd's settings cannot be saved", zap.Error(err))
	}
	s.store.current = &r
	s.store.unsaved = err != nil
}

func writeRecord(path string, r record) error {
	text, err := json.Marshal(r)
	if old, _ := atomicfile.ReadSmall(path); err != nil || bytes.Equal(old, text) {
		return err
	}
	return atomicfile.Write(path, text, atomicfile.Durable(0o600))
}

// chooseFile picks the file for the cluster's keys among the given files, which sshd reads for a login.
// Normally it returns the first file that passes isFit.
//
// The file that got the keys last time is preferred as long as it exists and passes isFit. Only a newly
// configured file that comes earlier in the list can then take its place.
//
// If no file passes isFit, chooseFile still returns one, so that the error from writing that file
// explains the problem.
func (r record) chooseFile(list []string, isFit func(string) bool) string {
	isRecorded := func(path string) bool { return slices.Contains(r.Files, path) && isPresent(path) }
	canStay := slices.ContainsFunc(list, func(path string) bool { return isRecorded(path) && isFit(path) })
	for _, path := range list {
		wasSkipped := !isRecorded(path) && (r.isInferred() || slices.Contains(r.Skipped, path))
		if staysSkipped := canStay && wasSkipped; !staysSkipped && isFit(path) {
			return path
		}
	}
	return list[max(slices.IndexFunc(list, isRecorded), 0)]
}

func isPresent(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
