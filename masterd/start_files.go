package masterd

import (
	"bytes"
	"context"
	"crypto"
	"crypto/ed25519"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/vault"
	"rolekey/pki"
	"rolekey/seal"
)

// checkStartFiles checks that masterd could start again: it compares the files that a start needs with
// the keys and state that the running daemon uses.
func (d *Daemon) checkStartFiles(ctx context.Context) *readiness.StartFiles {
	report := &readiness.StartFiles{HasState: d.current() != nil}
	if lost := d.findLostFolder(); lost != nil {
		// Report only the lost directory, since none of the files in it can be rewritten.
		report.Faults = []readiness.FileFault{*lost}
	} else {
		d.compareStartFiles(ctx, report)
	}

	if _, err := LoadConfig(d.cfg.Paths); err != nil {
		report.Faults = append(report.Faults, readiness.FileFault{Kind: readiness.KindConfig, Text: err.Error()})
	}
	return report
}

// compareStartFiles checks the files in masterd's directory, and stores the result in report.
func (d *Daemon) compareStartFiles(ctx context.Context, report *readiness.StartFiles) {
	m := d.current()
	all := d.listUnopenedFiles()
	if m != nil {
		all = m.listStartFiles()
	}

	files := slices.DeleteFunc(slices.Clone(all), d.hasRefusedMode)
	faults := readiness.FindFileFaults(ctx, files)
	if self := d.noded.Node(); d.current() != m || self == nil || !self.Listed() {
		// The node is not a candidate, or its role changed during the check, so the faults mean
		// nothing.
		return
	}

	report.Faults = faults
	switch {
	case m == nil:
	case report.HasFault(readiness.KindState):
		report.NoSnapshot = m.lacksSnapshot()
	case len(faults) == 0 && len(files) == len(all):
		_, err := m.known()
		report.Intact = err == nil
	}
}

// hasRefusedMode reports whether f is a key file that package seal refuses to read because it has group
// or world permissions. noded, not masterd, reports and repairs such modes.
func (d *Daemon) hasRefusedMode(f readiness.StartFile) bool {
	at := d.cfg.Paths
	info, err := os.Lstat(f.Path)
	return err == nil && info.Mode().Perm()&0o077 != 0 && slices.Contains([]string{at.Keyring(), at.SigningKey(), at.CandidateKey()}, f.Path)
}

// rewriteStartFiles repairs the files of the keyring, the keys and the certificate. It rewrites each
// faulty file from the copy in memory.
func (d *Daemon) rewriteStartFiles(ctx context.Context, _ *struct{}) (any, error) {
	m, err := d.running()
	if err != nil {
		return nil, err
	}

	var errs []error
	m.resealing.Lock()
	readiness.RewriteFaulty(ctx, m.listStartFiles(), func(done string, err error) {
		d.log.Info("repair for the master", zap.String("what", done), zap.Error(err))
		errs = append(errs, err)
	})
	m.resealing.Unlock()

	// Rewriting the keyring adds a new data key, and m.lock completes the switch to that key. m.lock
	// also writes the encrypted copies of the lock key, which unlocks the keyring.
	_, err = m.lock(ctx)
	return struct{}{}, errors.Join(append(errs, err)...)
}

// listUnopenedFiles returns the file checks that are possible while the candidate is not running,
// because it is locked or cannot open its keys or its raft log.
func (d *Daemon) listUnopenedFiles() (files []readiness.StartFile) {
	at := d.cfg.Paths
	self := d.noded.Node()
	problem := d.getProblem()
	if self == nil || !self.Listed() {
		return nil
	}

	files = []readiness.StartFile{{Path: at.RaftDB(), Kind: readiness.KindForbidden, Compare: d.checkLogAccess}}
	if d.vault.Keyring() != nil {
		return files
	}
	if isNewer(problem) || errors.Is(problem, vault.ErrUnsealing) {
		return nil
	}
	if problem != nil && cluster.CodeOf(problem) != cluster.CodeLocked {
		return []readiness.StartFile{{Path: at.MasterdDir(), Kind: readiness.KindUnopened, Compare: d.getProblem}}
	}

	for _, path := range []string{at.Keyring(), at.SigningKey(), at.CandidateKey()} {
		files = append(files, readiness.StartFile{Path: path, Kind: readiness.KindUnopened, Compare: func() error {
			_, err := atomicfile.ReadPlainStart(path, 1)
			return err
		}})
	}

	if cluster.CodeOf(problem) == cluster.CodeLocked {
		files = append(files, readiness.StartFile{Path: at.UnlockDir(), Kind: readiness.KindUnopened, Compare: d.checkUnlockable})
	}
	return files
}

// checkLogAccess checks that masterd can open its raft log for writing. A missing log is not an error,
// because a new candidate has none yet.
func (d *Daemon) checkLogAccess() error {
	f, err := os.OpenFile(d.cfg.Paths.RaftDB(), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// checkFolders checks that masterd may create files in its state directory and in the snapshot
// directory.
func (d *Daemon) checkFolders() error {
	const use = unix.R_OK | unix.W_OK | unix.X_OK
	if err := unix.Access(d.cfg.Paths.MasterdDir(), use); err != nil {
		return err
	}

	dir := d.cfg.Paths.SnapshotDir()
	if err := unix.Access(dir, use); errors.Is(err, fs.ErrPermission) { // checkSnapshots reports other faults
		return &fs.PathError{Op: "access", Path: dir, Err: err}
	}
	return nil
}

// checkUnlockable checks that at least one person has a usable encrypted copy of the lock key, which
// unlocks this node's keyring.
func (d *Daemon) checkUnlockable() error {
	if _, err := d.vault.SealedLockKeys("*"); err != nil {
		return errors.New("it has no usable copy of the lock key, so nobody can unlock this node")
	}
	return nil
}

func (m *candidate) listStartFiles() []readiness.StartFile {
	at := m.d.cfg.Paths
	return []readiness.StartFile{
		{Path: at.MasterdDir(), Kind: readiness.KindForbidden, Compare: m.d.checkFolders},
		{Path: at.Keyring(), Kind: readiness.KindKeyring, Compare: m.compareKeyring, Rewrite: m.rewriteKeyring},
		{Path: at.UnlockDir(), Kind: readiness.KindKeyring, Compare: m.checkLockCopies},
		m.describeSigningKey(at.SigningKey(), at.NextSigningKey()),
		m.describeSigningKey(at.NextSigningKey(), at.SigningKey()),
		{Path: at.CandidateKey(), Kind: readiness.KindCandidateKey, Compare: m.compareClientKey, Rewrite: m.rewriteClientPair},
		{Path: at.CandidateCert(), Kind: readiness.KindCandidateKey, Compare: m.compareClientCert, Rewrite: m.rewriteClientPair},
		{Path: at.RaftDB(), Kind: readiness.KindState, Compare: m.compareLog},
		{Path: at.SnapshotDir(), Kind: readiness.KindState, Compare: m.checkSnapshots},
	}
}

// compareKeyring checks that the keyring file on disk matches the keyring in use. It compares the ID of
// the lock key or, if the keyring has no lock, of the active data key; seal.LockID also verifies the
// file's checksum. It does not open the keyring, which needs the lock key and removes temporary files.
func (m *candidate) compareKeyring() error {
	path := m.d.cfg.Paths.Keyring()
	stored, _, err := seal.LockID(path)
	if used, locked := m.ring.Locked(); err != nil || locked {
		return readiness.RequireEqual(stored == used, err)
	}

	text, err := atomicfile.ReadSmall(path)
	defer clear(text)
	return readiness.RequireEqual(bytes.Contains(text, []byte(m.ring.Keys()[0].ID.String())), err)
}

// rewriteKeyring restores a missing or damaged keyring file from memory. It also adds a new data key,
// because somebody else may have obtained the original file.
func (m *candidate) rewriteKeyring() error {
	if m.d.vault.Keyring() != m.ring {
		return errNotCandidate
	}
	_, err := m.ring.Rotate()
	return err
}

func (m *candidate) checkLockCopies() error {
	if _, locked := m.ring.Locked(); !locked || m.compareKeyring() != nil {
		return nil
	}

	for _, name := range m.d.vault.Unlockers() {
		if _, err := m.d.vault.SealedLockKeys(name); err != nil {
			// Do not include err: the file is named after a person, and not every reader of the report
			// may see such names.
			return errors.New("an encrypted copy of the lock key is missing or damaged")
		}
	}
	return m.d.checkUnlockable()
}

// describeSigningKey returns the check and the repair for path, one of the two signing key files;
// sibling is the other one. During a key renewal there are two keys, and each file must hold a
// different one.
func (m *candidate) describeSigningKey(path, sibling string) readiness.StartFile {
	findKey := func(keys []ed25519.PrivateKey, file string) (int, error) {
		seed, err := m.ring.OpenFile(file, vault.PurposeSigningKey)
		return slices.IndexFunc(keys, func(k ed25519.PrivateKey) bool { return bytes.Equal(k.Seed(), seed.Reveal()) }), err
	}

	compare := func() error {
		keys := m.d.vault.Signers()
		i, err := findKey(keys, path)
		if len(keys) < 2 && path == m.d.cfg.Paths.NextSigningKey() && errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return readiness.RequireEqual(i >= 0, err)
	}

	rewrite := func() error {
		keys := m.d.vault.Signers()
		if len(keys) == 0 {
			return errNotCandidate
		}
		key := keys[0]
		if i, _ := findKey(keys, sibling); i == 0 {
			key = keys[len(keys)-1]
		}
		return m.ring.SealFile(path, vault.PurposeSigningKey, cluster.NewSecret(key.Seed()))
	}
	return readiness.StartFile{Path: path, Kind: readiness.KindCandidateKey, Compare: compare, Rewrite: rewrite}
}

// encodeClientPair returns the candidate certificate and private key in use, encoded as they are stored
// in their files.
func (m *candidate) encodeClientPair() (cert []byte, key cluster.Secret, err error) {
	used, err := m.d.certificate()
	if err != nil {
		return nil, key, err
	}
	key, err = pki.EncodeKey(used.PrivateKey.(crypto.Signer))
	return pki.EncodeCert(used.Certificate[0]), key, err
}

func (m *candidate) compareClientKey() error {
	_, used, usedErr := m.encodeClientPair()
	stored, err := m.ring.OpenFile(m.d.cfg.Paths.CandidateKey(), vault.PurposeClientKey)
	return readiness.RequireEqual(bytes.Equal(stored.Reveal(), used.Reveal()), errors.Join(usedErr, err))
}

func (m *candidate) compareClientCert() error {
	used, _, usedErr := m.encodeClientPair()
	stored, err := atomicfile.ReadSmall(m.d.cfg.Paths.CandidateCert())
	return readiness.RequireEqual(bytes.Equal(stored, used), errors.Join(usedErr, err))
}

func (m *candidate) rewriteClientPair() error {
	cert, key, err := m.encodeClientPair()
	if err != nil {
		return err
	}
	if err := m.ring.SealFile(m.d.cfg.Paths.CandidateKey(), vault.PurposeClientKey, key); err != nil {
		return err
	}
	return atomicfile.Write(m.d.cfg.Paths.CandidateCert(), cert, atomicfile.Durable(0o644))
}

// compareLog checks that raft.db is still the file that raft has open, and has not been truncated; raft
// never shrinks it. It opens the file for writing, as a restart of masterd would.
func (m *candidate) compareLog() error {
	f, err := os.OpenFile(m.d.cfg.Paths.RaftDB(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	return readiness.RequireEqual(os.SameFile(info, m.logFile) && info.Size() >= m.logFile.Size(), err)
}

// lacksSnapshot reports whether raft has no usable snapshot, without which a new candidate cannot get the
// state.
func (m *candidate) lacksSnapshot() bool {
	if m.compareLog() == nil {
		return m.checkSnapshots() != nil
	}

	// checkSnapshots does not run without the log.
	snapshots, err := m.snaps.List()
	return err != nil || len(snapshots) == 0
}

// checkSnapshots checks that raft's newest snapshot is readable, and covers all entries that have been
// compacted out of the log.
func (m *candidate) checkSnapshots() error {
	if m.compareLog() != nil {
		// Skip this check, because reading a truncated log would crash the daemon.
		return nil
	}
	first, err := m.store.FirstIndex()
	if err != nil {
		return err
	}
	if first == 0 { // the log is empty
		first = m.node.LastIndex() + 1
	}

	snapshots, err := m.snaps.List()
	if err != nil || (len(snapshots) == 0 && first == 1) {
		return err
	}
	if len(snapshots) == 0 || snapshots[0].Index+1 < first {
		return errors.New("the newest snapshot is missing")
	}

	_, content, err := m.snaps.Open(snapshots[0].ID)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, content)
	return errors.Join(err, content.Close())
}
