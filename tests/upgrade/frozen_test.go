package upgrade

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"filippo.io/age"
	"filippo.io/age/armor"
	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/backup"
	"rolekey/masterd/consensus"
	"rolekey/masterd/state"
	"rolekey/noded/identity"
	"rolekey/pki"
	"rolekey/seal"
)

// frozen is an unpacked archive that TestFreeze has written.
type frozen struct {
	t      *testing.T
	dir    string
	backup *backup.Backup

	// The master's newest snapshot, and the last entry of the log that it covers. checkLog sets both.
	snapshot      *state.State
	snapshotIndex uint64
}

// TestFrozenClusters opens what each release has stored, and compares it with what that release
// has reported. No check depends on today's date.
func TestFrozenClusters(t *testing.T) {
	forReleases(t, Releases(), func(t *testing.T, r Release) {
		f := checkFrozen(t, filepath.Join("testdata", r.Version, frozenFile), r)
		if r.hasHistory() {
			f.checkHistory()
		}
	})
	for _, r := range Releases() {
		if r.hasHistory() {
			t.Run(r.Version+" recovered", func(t *testing.T) {
				f := checkFrozen(t, filepath.Join("testdata", r.Version, recoveredFile), r)
				f.checkHistory()
				f.checkRecovery()
			})
		}
	}
	t.Run("all levels", func(t *testing.T) { checkFrozen(t, allLevelsFile, Releases()...) })
}

// checkFrozen checks the archive of a cluster that has run these releases, the oldest first. It
// returns the unpacked archive for further checks.
func checkFrozen(t *testing.T, archive string, releases ...Release) *frozen {
	t.Parallel()
	f := &frozen{t: t, dir: t.TempDir()}
	f.check(unpack(archive, f.dir))

	var err error
	f.backup, err = backup.Read(bytes.NewReader(f.read(frozenBackup)))
	f.check(err)
	f.checkReports()
	f.checkBackupIsWhole()

	var want []int
	for _, r := range releases {
		want = append(want, levels[r.Version])
	}
	f.checkLog(want)
	f.checkNoded(frozenMaster)
	f.checkNoded(frozenRegular)
	return f
}

func (f *frozen) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *frozen) read(path ...string) []byte {
	f.t.Helper()
	data, err := os.ReadFile(filepath.Join(f.dir, filepath.Join(path...)))
	f.check(err)
	return data
}

// unpack extracts an archive into dir.
func unpack(archive, dir string) error {
	packed, err := os.ReadFile(archive)
	if err != nil {
		return err
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}

	for r := tar.NewReader(unzipped); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = extract(header, r, dir)
		}
		if err != nil {
			return err
		}
	}
}

func extract(header *tar.Header, content io.Reader, dir string) error {
	path, mode := filepath.Join(dir, header.Name), os.FileMode(header.Mode)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	switch header.Typeflag {
	case tar.TypeDir:
		return errors.Join(os.Mkdir(path, mode), os.Chmod(path, mode))
	case tar.TypeSymlink:
		return os.Symlink(header.Linkname, path)
	}

	data := make([]byte, header.Size)
	if _, err := io.ReadFull(content, data); err != nil {
		return err
	}
	for _, node := range []string{frozenMaster, frozenRegular} {
		if inside, _ := filepath.Rel(node, header.Name); filepath.IsLocal(inside) && bytes.Contains(data, []byte(frozenRoot)) {
			data = bytes.ReplaceAll(data, []byte(frozenRoot), []byte(filepath.Join(dir, node)))
		}
	}
	// Most of raft's database is zeros at its end, which need not be written.
	return errors.Join(os.WriteFile(path, bytes.TrimRight(data, "\x00"), 0o600), os.Truncate(path, int64(len(data))), os.Chmod(path, mode))
}

// reportedRow has the members that are compared in a row of any list.
type reportedRow struct {
	ID         json.RawMessage
	Name       string
	Status     string
	Permission string
	Candidate  bool `json:"master_candidate"`
	Size       int
	SSH        []json.RawMessage
}

// compareList compares the rows of a list that the release has printed, each formatted by describe,
// with stored, in any order.
func (f *frozen) compareList(command string, stored []string, describe func(reportedRow) string) {
	f.t.Helper()
	var rows []reportedRow
	if len(stored) > 0 || slices.Contains(f.listReports(), command) {
		f.check(json.Unmarshal(f.read(frozenReports, command), &rows))
	}

	var reported []string
	for _, row := range rows {
		reported = append(reported, describe(row))
	}
	slices.Sort(reported)
	slices.Sort(stored)
	if stored = slices.Compact(stored); !slices.Equal(stored, reported) {
		f.t.Errorf("the backup has\n%q\nand %s has printed\n%q", stored, command, reported)
	}
}

// listReports returns the commands whose output the archive has.
func (f *frozen) listReports() (commands []string) {
	f.t.Helper()
	files, err := os.ReadDir(filepath.Join(f.dir, frozenReports))
	f.check(err)
	for _, file := range files {
		commands = append(commands, file.Name())
	}
	return commands
}

// checkReports compares the state in the backup with the output of the release's commands.
func (f *frozen) checkReports() {
	f.t.Helper()
	s := f.backup.State
	var info struct {
		Master  cluster.Name
		Tags    []string
		Rolekey struct {
			Level int            `json:"feature_level"`
			Hash  cluster.Digest `json:"map_hash"`
		}
	}
	f.check(json.Unmarshal(f.read(frozenReports, "gnt-cluster info"), &info))
	if info.Master != s.Nodes[s.Master].Name || !slices.Equal(info.Tags, s.Cluster.Tags) || info.Rolekey.Level != s.FeatureLevel || info.Rolekey.Hash != s.Head().Hash {
		f.t.Errorf("the backup has the %v, and the release has reported %+v", s, info)
	}

	var nodes, jobs, tokens []string
	for _, n := range s.Nodes {
		nodes = append(nodes, fmt.Sprintln(n.Name, n.Flags.MasterCandidate))
	}
	for _, j := range s.Jobs {
		jobs = append(jobs, fmt.Sprintln(j.ID, j.Status))
	}
	for _, record := range s.JoinTokens {
		if record.State == pki.RecordOpen {
			tokens = append(tokens, string(record.Name))
		}
	}
	f.compareList("gnt-node list", nodes, func(r reportedRow) string { return fmt.Sprintln(r.Name, r.Candidate) })
	f.compareList("gnt-job list", jobs, func(r reportedRow) string { return fmt.Sprintln(string(r.ID), r.Status) })
	f.compareList("gnt-node tokens list", tokens, func(r reportedRow) string { return r.Name })
	f.checkPeople(s)
	f.checkValues(s)
}

func (f *frozen) checkPeople(s *state.State) {
	f.t.Helper()
	var people, users []string
	for _, a := range s.RAPI.Admins { // nobody has both a certificate and an SSH key
		people = append(people, fmt.Sprintln(a.Name, 0))
	}
	for _, a := range s.Admins {
		people = append(people, fmt.Sprintln(a.Name, len(a.SSH)))
	}
	for _, u := range s.RAPI.Users {
		users = append(users, fmt.Sprintln(u.Name, u.Permission))
	}
	f.compareList("gnt-cluster admin list", people, func(r reportedRow) string { return fmt.Sprintln(r.Name, len(r.SSH)) })
	f.compareList("gnt-cluster rapi-user list", users, func(r reportedRow) string { return fmt.Sprintln(r.Name, r.Permission) })
}

func (f *frozen) checkValues(s *state.State) {
	f.t.Helper()
	values := map[string][]string{}
	if s.Grants != nil {
		for _, v := range s.Grants.Values {
			values[v.Kind] = append(values[v.Kind], fmt.Sprintln(v.Name, v.Size))
		}
	}
	for _, kind := range []string{state.ValueSecret, state.ValueFile} {
		f.compareList("gnt-cluster "+kind+" list", values[kind], func(r reportedRow) string { return fmt.Sprintln(r.Name, r.Size) })
	}
}

// checkBackupIsWhole checks that reading the backup has lost nothing.
func (f *frozen) checkBackupIsWhole() {
	f.t.Helper()
	var again bytes.Buffer
	f.check(backup.Write(&again, f.backup))
	f.compareBytes("the backup, read and written again", again.Bytes(), f.read(frozenBackup))
}

// compareBytes reports where got begins to differ from want, which the release has written.
func (f *frozen) compareBytes(what string, got, want []byte) {
	f.t.Helper()
	if bytes.Equal(got, want) {
		return
	}
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	at = max(at-150, 0)
	f.t.Errorf("%s has\n%.300s\nwhere the release has written\n%.300s", what, got[at:], want[at:])
}

// checkLog replays the master's snapshot and log. No command may be refused, the cluster must pass
// through wantLevels, and the result must be the state that the release has written to the backup.
func (f *frozen) checkLog(wantLevels []int) {
	f.t.Helper()
	at := paths.Layout{Root: filepath.Join(f.dir, frozenMaster)}
	ring := f.openKeyring(at)
	store, err := consensus.OpenStore(consensus.StoreConfig{Path: at.RaftDB(), Sealer: ring})
	f.check(err)
	defer func() { f.check(store.Close()) }()
	snapshots, err := consensus.OpenSnapshots(consensus.SnapshotsConfig{Dir: at.SnapshotDir(), Keyring: ring})
	f.check(err)
	end, err := consensus.Probe(store, snapshots)
	f.check(err)

	if gotLevels := f.applyEach(store, snapshots, end.LastIndex); !slices.Equal(gotLevels, wantLevels) {
		f.t.Errorf("the log passes through the feature levels %v, want %v", gotLevels, wantLevels)
	}

	if index := f.backup.Header.Index; index < end.LastIndex { // routine commands may follow the backup
		f.check(store.DeleteRange(index+1, end.LastIndex))
	}
	replayed, _, err := consensus.Replay(store, snapshots)
	f.check(err)
	got, gotErr := state.EncodeSnapshot(replayed)
	want, wantErr := state.EncodeSnapshot(f.backup.State)
	f.check(errors.Join(gotErr, wantErr))
	f.compareBytes("the replayed state", got, want)
}

// applyEach applies the commands after the newest snapshot, up to the index last. It returns the
// feature levels that the state has had. Unlike consensus.Replay, it fails at a refused command.
func (f *frozen) applyEach(store *consensus.Store, snapshots *consensus.Snapshots, last uint64) []int {
	f.t.Helper()
	list, err := snapshots.List()
	f.check(err)
	_, content, err := snapshots.Open(list[0].ID)
	f.check(err)
	encoded, err := io.ReadAll(content)
	f.check(errors.Join(err, content.Close()))
	s, err := state.DecodeSnapshot(encoded)
	f.check(err)
	again, err := state.EncodeSnapshot(s)
	f.check(err)
	f.compareBytes("the snapshot, read and written again", again, encoded)
	f.snapshot, f.snapshotIndex = s, list[0].Index

	passed := []int{s.FeatureLevel}
	for index := list[0].Index + 1; index <= last; index++ {
		var entry raft.Log
		if f.check(store.GetLog(index, &entry)); entry.Type != raft.LogCommand {
			continue
		}
		command, err := state.DecodeCommand(entry.Data)
		f.check(err)

		var result state.Result
		if s, result = s.Apply(command, entry.Index, entry.Term); result.Err != nil {
			f.t.Fatalf("entry %d (%s) is refused at feature level %d: %v", index, command.Kind, s.FeatureLevel, result.Err)
		}
		passed = append(passed, s.FeatureLevel)
	}
	return slices.Compact(passed)
}

// openKeyring opens a candidate's keyring. With autolock, it uses bob's copy of the lock key.
func (f *frozen) openKeyring(at paths.Layout) *seal.Keyring {
	f.t.Helper()
	id, err := identity.Read(at.NodeDir())
	f.check(err)
	owner := seal.Context{Cluster: id.Cluster, Node: id.Node, Incarnation: id.Incarnation}

	var key seal.LockKey
	if f.backup.State.Lock.On {
		sealed, err := os.ReadFile(filepath.Join(at.UnlockDir(), "bob"))
		f.check(err)
		bob, err := age.ParseX25519Identity(string(f.read(frozenIdentity)))
		f.check(err)
		opened, err := age.Decrypt(armor.NewReader(bytes.NewReader(sealed)), bob)
		f.check(err)
		text, err := io.ReadAll(opened)
		f.check(err)
		key, err = seal.ParseLockKey(text, owner)
		f.check(err)
	}
	ring, err := seal.OpenLocked(at.Keyring(), owner, key)
	f.check(err)
	return ring
}
