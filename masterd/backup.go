package masterd

import (
	"context"
	"io"
	"maps"
	"slices"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/buildinfo"
	"rolekey/internal/input/recipients"
	"rolekey/internal/report/audit"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/backup"
	"rolekey/masterd/health"
	"rolekey/pki"
	"rolekey/rpc"
)

// backUp serves a backup request. It returns a description of the backup, and a function that writes
// the state and the signed maps, encrypted before they leave this process. Any candidate can make a
// backup, provided that its state includes the newest map that it has verified.
func (d *Daemon) backUp(ctx context.Context, r *rpc.BackupRequest) (any, func(io.Writer) error, error) {
	b, about, seal, err := d.backupFor(r.Recipients)
	d.audit.Write(audit.Event{Act: audit.Backup, Caller: describeLocalCaller(ctx), Count: readers(r, about)}.Of(err))
	if err != nil {
		return nil, nil, err
	}
	return about, func(w io.Writer) error {
		err := writeBackup(w, b, seal)
		if err != nil {
			d.log.Warn("a backup was cut off", zap.Error(err))
		}
		return err
	}, nil
}

// noteBackup records on this candidate's disk that a backup has been stored. It works without a master.
// noded includes the record in its reports.
func (d *Daemon) noteBackup(_ context.Context, note *readiness.BackupNote) (any, error) {
	if !note.IsValid() {
		return nil, cluster.Errorf(cluster.CodeBadFormat, "the note describes no backup")
	}
	if _, err := d.running(); err != nil {
		return nil, err
	}

	if err := atomicfile.WriteJSON(d.cfg.Paths.BackupNote(), note); err != nil {
		return nil, err
	}
	if l, err := d.findLeader(); err == nil {
		l.NoteOwnBackup(note)
	}
	return struct{}{}, nil
}

// readers returns the number of recipients who can decrypt a backup.
func readers(r *rpc.BackupRequest, about rpc.BackupReply) int64 {
	if about.Readers != nil {
		return int64(len(about.Readers.Names))
	}
	return int64(len(r.Recipients))
}

// sealer wraps w in a writer that encrypts.
type sealer func(w io.Writer) (io.WriteCloser, error)

// backupFor returns a new backup, its description, and a function that encrypts it. It is encrypted to
// the recipient keys in keys or, if keys is empty, to all administrators.
func (d *Daemon) backupFor(keys []string) (b *backup.Backup, about rpc.BackupReply, seal sealer, err error) {
	if len(keys) > 0 {
		if err := pki.CheckRecipients(keys); err != nil {
			return nil, about, nil, cluster.Errorf(cluster.CodeBadFormat, "%v", err)
		}
	}

	b, fresh, err := d.backupNow()
	if err != nil {
		return nil, about, nil, err
	}
	about = rpc.BackupReply{Version: b.Header.Version, Hash: b.Header.Hash, Index: b.Header.Index, Fresh: fresh}
	about.Note = health.DescribeBackup(b.State, b.Header.Version, b.Header.Index, b.Header.Created)

	if len(keys) > 0 {
		about.Revoked = slices.Sorted(maps.Keys(b.State.FindEndedLogins(d.cfg.Now(), recipients.ListFingerprints(keys...)...)))
		return b, about, func(w io.Writer) (io.WriteCloser, error) { return pki.EncryptTo(w, keys) }, nil
	}
	to, err := backup.Administrators(b.State, d.cfg.Now())
	about.Readers = &rpc.BackupReaders{Names: to.Names, Left: to.Left}
	return b, about, func(w io.Writer) (io.WriteCloser, error) { return backup.Encrypt(w, to.Keys) }, err
}

func (d *Daemon) backupNow() (*backup.Backup, bool, error) {
	m, err := d.running()
	if err != nil {
		return nil, false, err
	}

	view := m.keeper.View()
	stats := m.node.Stats()
	st, unsure := m.known() // read after stats, so that st includes at least stats.AppliedIndex
	if unsure != nil {
		// Use this node's newest state even though it may be outdated, so that a cluster without a
		// master can be backed up, too.
		if st, err = m.latest(); err != nil {
			return nil, false, err
		}
	}
	if _, ok := st.Entry(view.At()); !ok {
		return nil, false, cluster.Errorf(cluster.CodeUnavailable, "this candidate's state does not hold map %s yet", view.At()).
			WithHint("run the command on the master, or again in a moment")
	}

	b := &backup.Backup{State: st, Maps: append(m.keeper.Chain(), view.Map.Envelope), Header: backup.Header{
		Cluster:      st.Cluster.UUID,
		Name:         st.Cluster.Name,
		Created:      d.cfg.Now().UTC(),
		Node:         m.self.Name(),
		Index:        stats.AppliedIndex,
		Term:         stats.Term,
		Version:      view.At(),
		Hash:         view.Map.Hash,
		Nodes:        len(st.Nodes),
		FeatureLevel: st.FeatureLevel,
		Software:     buildinfo.Version(),
	}}
	return b, unsure == nil && m.keeper.Fresh(), nil
}

func writeBackup(w io.Writer, b *backup.Backup, seal sealer) error {
	sealed, err := seal(w)
	if err != nil {
		return err
	}
	if err := backup.Write(sealed, b); err != nil {
		return err
	}
	return sealed.Close()
}
