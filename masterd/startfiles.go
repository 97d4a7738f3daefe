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
	"rolekey/internal/startfiles"
	"rolekey/masterd/internal/purpose"
	"rolekey/masterd/lock"
	"rolekey/pki"
	"rolekey/seal"
)

// checkStartFiles compares the files that the next start needs with what this daemon uses.
func (d *Daemon) checkStartFiles(ctx context.Context) *startfiles.Report {
	m := d.current()
	all := d.listUnopenedFiles()
	if m != nil {
		all = m.listStartFiles()
	}

	if dir := d.cfg.Paths.MasterdDir(); atomicfile.Missing(dir) { // no file in it can be written again
		all = []startfiles.File{{Path: dir, Kind: startfiles.Folder, Compare: d.checkFolders}}
	}

	files := slices.DeleteFunc(slices.Clone(all), d.hasRefusedMode)
	report := &startfiles.Report{Faults: startfiles.FindFaults(ctx, files)}
	if self := d.noded.Node(); d.current() != m || self == nil || !self.Listed() { // the role has changed meanwhile
		report.Faults = nil
	} else if m != nil && len(report.Faults) == 0 && len(files) == len(all) {
		_, err := m.known()
		report.Intact = err == nil
	}

	if _, err := LoadConfig(d.cfg.Paths); err != nil {
		report.Faults = append(report.Faults, startfiles.Fault{Kind: startfiles.Config, Text: err.Error()})
	}
	return report
}

// hasRefusedMode reports whether package seal refuses to read a file because of its mode. noded
// reports and repairs that.
func (d *Daemon) hasRefusedMode(f startfiles.File) bool {
	at := d.cfg.Paths
	info, err := os.Lstat(f.Path)
	return err == nil && info.Mode().Perm()&0o077 != 0 && slices.Contains([]string{at.Keyring(), at.SigningKey(), at.CandidateKey()}, f.Path)
}

// rewriteStartFiles writes the faulty ones of the keyring, the keys and the certificate again.
func (d *Daemon) rewriteStartFiles(ctx context.Context, _ *struct{}) (any, error) {
	m, err := d.running()
	if err != nil {
		return nil, err
	}

	var errs []error
	m.resealing.Lock()
	startfiles.RewriteFaulty(ctx, m.listStartFiles(), func(done string, err error) {
		d.log.Info("repair for the master", zap.String("what", done), zap.Error(err))
		errs = append(errs, err)
	})
	m.resealing.Unlock()

	// This completes the change of the data key, and writes the copies of the lock key.
	_, err = m.lock(ctx)
	return struct{}{}, errors.Join(append(errs, err)...)
}

// listUnopenedFiles lists what can be checked on a candidate that is locked, or cannot open its keys
// or its log.
func (d *Daemon) listUnopenedFiles() (files []startfiles.File) {
	at := d.cfg.Paths
	self := d.noded.Node()
	problem := d.getProblem()
	if self == nil || !self.Listed() {
		return nil
	}

	files = []startfiles.File{{Path: at.RaftDB(), Kind: startfiles.Forbidden, Compare: d.checkLogAccess}}
	if d.vault.Keyring() != nil {
		return files
	}
	if isNewer(problem) || errors.Is(problem, lock.ErrUnsealing) {
		return nil
	}
	if problem != nil && cluster.CodeOf(problem) != cluster.CodeLocked {
		return []startfiles.File{{Path: at.MasterdDir(), Kind: startfiles.Unopened, Compare: d.getProblem}}
	}

	for _, path := range []string{at.Keyring(), at.SigningKey(), at.CandidateKey()} {
		files = append(files, startfiles.File{Path: path, Kind: startfiles.Unopened, Compare: func() error {
			_, err := atomicfile.ReadPlain(path, 1)
			return err
		}})
	}

	if cluster.CodeOf(problem) == cluster.CodeLocked {
		files = append(files, startfiles.File{Path: at.UnlockDir(), Kind: startfiles.Unopened, Compare: d.checkUnlockable})
	}
	return files
}

// checkLogAccess checks that masterd may write its log. A new candidate has no log yet.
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

// checkFolders checks that masterd may create files in its folder and in that of the snapshots.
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

// checkUnlockable checks that at least one person has a usable copy of the lock key.
func (d *Daemon) checkUnlockable() error {
	if _, err := d.vault.SealedLockKeys("*"); err != nil {
		return errors.New("it has no usable copy of the lock key, so nobody can unlock this node")
	}
	return nil
}

func (m *candidate) listStartFiles() []startfiles.File {
	at := m.d.cfg.Paths
	return []startfiles.File{
		{Path: at.MasterdDir(), Kind: startfiles.Forbidden, Compare: m.d.checkFolders},
		{Path: at.Keyring(), Kind: startfiles.Keyring, Compare: m.compareKeyring, Rewrite: m.rewriteKeyring},
		{Path: at.UnlockDir(), Kind: startfiles.Keyring, Compare: m.checkLockCopies},
		m.describeSigningKey(at.SigningKey(), at.NextSigningKey()),
		m.describeSigningKey(at.NextSigningKey(), at.SigningKey()),
		{Path: at.CandidateKey(), Kind: startfiles.CandidateKey, Compare: m.compareClientKey, Rewrite: m.rewriteClientPair},
		{Path: at.CandidateCert(), Kind: startfiles.CandidateKey, Compare: m.compareClientCert, Rewrite: m.rewriteClientPair},
		{Path: at.RaftDB(), Kind: startfiles.State, Compare: m.compareLog},
		{Path: at.SnapshotDir(), Kind: startfiles.State, Compare: m.checkSnapshots},
	}
}

// compareKeyring does not use seal.Open, which needs the lock key and removes temporary files.
// LockID verifies the checksum. The ID of the lock key, or else of the active key, identifies the file.
func (m *candidate) compareKeyring() error {
	path := m.d.cfg.Paths.Keyring()
	stored, _, err := seal.LockID(path)
	if used, locked := m.ring.Locked(); err != nil || locked {
		return startfiles.RequireEqual(stored == used, err)
	}

	text, err := atomicfile.ReadSmall(path)
	defer clear(text)
	return startfiles.RequireEqual(bytes.Contains(text, []byte(m.ring.Keys()[0].ID.String())), err)
}

// rewriteKeyring writes all data keys, and adds a new one because the lost file may be in other hands.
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
			// The file has a person's name, which not every reader of the report may see.
			return errors.New("an encrypted copy of the lock key is missing or damaged")
		}
	}
	return m.d.checkUnlockable()
}

// describeSigningKey describes one of the two files of signing keys. During a renewal, each holds
// the key that its sibling does not.
func (m *candidate) describeSigningKey(path, sibling string) startfiles.File {
	findKey := func(keys []ed25519.PrivateKey, file string) (int, error) {
		seed, err := m.ring.OpenFile(file, purpose.SigningKey)
		return slices.IndexFunc(keys, func(k ed25519.PrivateKey) bool { return bytes.Equal(k.Seed(), seed.Reveal()) }), err
	}

	compare := func() error {
		keys := m.d.vault.Signers()
		i, err := findKey(keys, path)
		if len(keys) < 2 && path == m.d.cfg.Paths.NextSigningKey() && errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return startfiles.RequireEqual(i >= 0, err)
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
		return m.ring.SealFile(path, purpose.SigningKey, cluster.NewSecret(key.Seed()))
	}
	return startfiles.File{Path: path, Kind: startfiles.CandidateKey, Compare: compare, Rewrite: rewrite}
}

// encodeClientPair returns the certificate and the key in use, in the form of their files.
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
	stored, err := m.ring.OpenFile(m.d.cfg.Paths.CandidateKey(), purpose.ClientKey)
	return startfiles.RequireEqual(bytes.Equal(stored.Reveal(), used.Reveal()), errors.Join(usedErr, err))
}

func (m *candidate) compareClientCert() error {
	used, _, usedErr := m.encodeClientPair()
	stored, err := atomicfile.ReadSmall(m.d.cfg.Paths.CandidateCert())
	return startfiles.RequireEqual(bytes.Equal(stored, used), errors.Join(usedErr, err))
}

func (m *candidate) rewriteClientPair() error {
	cert, key, err := m.encodeClientPair()
	if err != nil {
		return err
	}
	if err := m.ring.SealFile(m.d.cfg.Paths.CandidateKey(), purpose.ClientKey, key); err != nil {
		return err
	}
	return atomicfile.Write(m.d.cfg.Paths.CandidateCert(), cert, atomicfile.Durable(0o644))
}

// compareLog checks that the path still leads to the file that raft writes, which never shrinks.
// It opens the file for writing, as a start does.
func (m *candidate) compareLog() error {
	f, err := os.OpenFile(m.d.cfg.Paths.RaftDB(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	return startfiles.RequireEqual(os.SameFile(info, m.logFile) && info.Size() >= m.logFile.Size(), err)
}

// checkSnapshots checks that the newest snapshot can be read, and has all that the log has dropped.
func (m *candidate) checkSnapshots() error {
	if m.compareLog() != nil { // reading a truncated log would crash the daemon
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
