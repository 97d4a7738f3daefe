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

// Files in the node's folder. Package sshfiles writes the second.
const (
	recordFile = "sshd-settings.json"
	placesFile = "authorized_keys_files"
)

const recordFormat = 1

// record has the settings with which the cluster's keys were last written. They hold until there is
// evidence of a change: an unknown name, an sshd that does not run and a failed probe are none.
type record struct {
	Format   int              `json:"format"`
	Account  recordedAccount  `json:"account"`
	Files    []string         `json:"files"`              // the targets
	Skipped  []string         `json:"skipped,omitempty"`  // sshd reads them before a target
	Listener *recordedProcess `json:"listener,omitempty"` // nil: none has been seen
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

// isInferred reports whether the record comes from inferRecord, which does not know what was skipped.
func (r record) isInferred() bool { return r.Format == 0 }

// recordStore holds the record, also while the disk does not take it.
type recordStore struct {
	mu      sync.Mutex // is taken after Server.mu
	current *record    // nil: not read yet
	unsaved bool
}

func (s *Server) locateRecord() string { return filepath.Join(s.cfg.Paths.NodeDir(), recordFile) }

// recallRecord returns the record. It is empty on a machine where noded has written no keys.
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

// inferRecord finds the key files and the account of an earlier run by what that has written.
func (s *Server) inferRecord() (r record) {
	dropIn, _ := atomicfile.ReadSmall(s.cfg.Paths.SSHDAuthInfo()) // what cannot be read is no evidence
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

// inferAccount returns the account for which the drop-in was written, or else that in whose home the
// newest of the key files is, or "".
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
	text, _ := atomicfile.ReadPlain(path, sshkeys.MaxFile) // what cannot be read is no evidence
	return !bytes.Contains(text, []byte("# BEGIN ROLEKEY "))
}

// RecordSettings notes that the cluster's keys have been written with these settings. If the record
// cannot be saved, it holds for this run, and the next call tries again. Calls must not overlap.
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

// chooseFile returns the target among the files that sshd reads for a login. The recorded file stays
// while it exists and is fit, unless sshd's configuration has put a new one before it. If none is fit,
// the error of writing the result says why.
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
