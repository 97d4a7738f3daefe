package sshfiles

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/sshkeys"
)

// noded does not replace a key file that another process has open for writing. The file is usually free
// again soon, so noded tries writerTries times, writerWait apart.
const (
	writerTries = 10
	writerWait  = 50 * time.Millisecond
)

// countWriterTries returns writerTries, increased to cover the extra time that package slack adds to
// timeouts.
func countWriterTries() int { return int(slack.Add(writerTries*writerWait) / writerWait) }

// keyFiles is the in-memory state of the authorized_keys files. Files.mu guards it.
//
// The fields "wrote", "text" and "keys" describe the last write that succeeded for all files. A failed
// write may still have reached some files. So a failed write can move the two expiry times later, but
// never earlier. If this node becomes unreachable, the master uses these times to conclude when the
// keys here have expired.
type keyFiles struct {
	until      time.Time        // expiry time of the nodes' keys; zero if unknown
	lease      time.Time        // latest expiry time of people's keys; zero if unknown
	wrote      []string         // paths of the files that hold the cluster's block of keys
	text       string           // the text of the cluster's block; empty once another block has been tried
	keys       string           // the nodes' entries in the block, without the expiry time
	tried      string           // the nodes' entries at the last attempt to write, even a failed one
	report     sshkeys.Report   // reasons why sshd may refuse to read the files
	problem    error            // error of the last attempt to write the files
	former     []cluster.SSHKey // nodes' keys that have been revoked since noded started
	waited     bool             // the last attempt found a file that another process is writing
	mayAddKeys bool             // set once the map has been fresh, or if noded has never written keys

	// withheld holds the keys that the newest enforced map allows but that "noded deny" blocks on this
	// node, with each key's restrictions. It is nil until loadWithheld has run.
	withheld limitsByKey

	accepted bool // the last attempt wrote all target files, and they pass sshd's StrictModes checks
	checked  bool // Command.Expose has just refreshed sshd's settings, so readSettings need not
	recorded bool // the keys that an earlier run wrote have been added to the key history
	unsaved  bool // the last attempt to save the key history failed
}

// Authorize updates authorized_keys to match the map in v. It writes only if something has to change.
func (f *Files) Authorize(ctx context.Context, v *candmap.View, t Trust) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.recordMap(v)
	defer f.saveHistory() // deferred, so that saving does not delay a revocation

	f.cfg.Command.Expose(ctx, v, f.cfg.Node)
	f.keys.checked = sshd.Managed(v)
	for range 3 {
		// Write the files again if Follow switches sshd to or from AuthorizedKeysCommand.
		f.keys.problem = f.authorizePatiently(ctx, v, t)
		if f.keys.problem != nil || !f.cfg.Command.Follow(ctx, v, f.cfg.Node) {
			break
		}
	}

	f.repairs.writeAuditLines()
	return f.keys.problem
}

// authorizePatiently calls authorize, and retries briefly while another process is writing a key file.
// If the previous call gave up for that reason, it tries only once, so that a process that keeps the
// file open does not delay every map.
func (f *Files) authorizePatiently(ctx context.Context, v *candmap.View, t Trust) (err error) {
	tries := countWriterTries()
	if f.keys.waited {
		tries = 1
	}
	for try := 1; ; try++ {
		err = f.authorize(ctx, v, t)
		f.keys.waited = errors.Is(err, sshkeys.ErrWriting)
		if !f.keys.waited || try == tries || task.Pause(ctx, writerWait, nil) != nil {
			return err
		}
	}
}

// authorize makes one attempt to build the cluster's block of keys and write it to the key files. If
// some entries are invalid, it writes the others and returns an error. The caller must hold f.mu.
func (f *Files) authorize(ctx context.Context, v *candmap.View, t Trust) error {
	set, err := f.findSettings(ctx, v)
	if set == nil {
		return err
	}

	f.recordBlock(set, v.At())
	list := sshd.Authorized(v.Map.Map)
	f.fromSSHD.asks = f.cfg.Command.Replaces(v, set)
	if f.fromSSHD.asks {
		list = nil // sshd gets the nodes' keys from noded at each login
	}

	holders := f.listHolders(set)
	f.loadWithheld(holders)
	allowed, lease := f.listAllowed(v, t)
	list, allowed = f.omitUnconfirmedKeys(set, t, list, allowed)
	people := f.applyFilter(allowed)
	defer f.recordSSHDState(set)

	keys := fmt.Sprintf("%v", list)
	until, options := f.chooseExpiry(v, set, t, keys != f.keys.tried)
	// If no keys of nodes are written, there is no expiry time to report. The exception is
	// ssh_reach=none, where the list is empty by design. Report the time in that case, or the master
	// would assume that keys on this node stay valid forever.
	hasNoExpiry := len(list) == 0 && !sshd.ForbidsReach(v)
	if hasNoExpiry {
		until = time.Time{}
	}

	block, blockErr := sshkeys.AuthorizedBlock(v.Map.Cluster, list, until, options)
	if block.Cluster().IsZero() { // no block could be built
		return blockErr
	}
	block.Former = f.listFormer()
	block, peopleErr := block.WithPeople(people, options)

	err = f.write(ctx, set, block, until, keys)
	noteErr := f.recordWithheld(holders, allowed, people, err == nil)
	if f.keys.accepted && sshd.Managed(v) {
		f.cfg.SSHD.RecordSettings(set)
	}

	if err == nil || lease.After(f.keys.lease) {
		f.quick.Lock()
		f.keys.lease = lease
		f.quick.Unlock()
	}

	if err == nil {
		err = f.replaceKept(set, v.Map.Map, people)
	}
	return errors.Join(blockErr, peopleErr, err, noteErr)
}

// findSettings returns sshd's settings. If they cannot be read, it returns the error together with
// fallback settings, which allow keys to be revoked in the known key files. There are no fallback
// settings if no key file is known. If there is nothing to write anyway, the failure is ignored, and
// both results are nil.
func (f *Files) findSettings(ctx context.Context, v *candmap.View) (*sshd.Settings, error) {
	set, err := f.readSettings(ctx, v)
	switch {
	case err == nil:
		return set, nil
	case !sshd.Managed(v) && f.keys.keys == "":
		return nil, nil
	}
	return f.guessSettings(ctx), err
}

// guessSettings returns fallback settings whose targets are the key files that an earlier run of noded
// wrote. It returns nil if no such file is known.
func (f *Files) guessSettings(ctx context.Context) *sshd.Settings {
	paths := f.places().list()
	if account, err := f.cfg.SSHD.Account(); err == nil && len(paths) == 0 {
		paths = slices.DeleteFunc(f.listDefaultFiles(account), func(path string) bool { return !f.hasBlock(path) })
	}
	return f.cfg.SSHD.Fallback(ctx, paths)
}

// readSettings returns sshd's settings. It first checks whether sshd or its configuration has changed,
// unless Command.Expose has just done that.
func (f *Files) readSettings(ctx context.Context, v *candmap.View) (*sshd.Settings, error) {
	if f.keys.checked {
		f.keys.checked = false
		return f.cfg.SSHD.Settings(ctx)
	}
	return f.cfg.SSHD.CurrentFor(ctx, v, f.cfg.Node)
}

// recordSSHDState records why sshd would refuse candidates, and which files must be watched.
func (f *Files) recordSSHDState(set *sshd.Settings) {
	f.fromSSHD.refusals = set.ListFaults(f.fromSSHD.asks)
	if p := f.cfg.SSHD.Problem(); p != "" {
		// If sshd cannot be queried, report that instead, because it has to be fixed first.
		f.fromSSHD.refusals = fault.MakeList(fault.SSHDSetup, p)
	}
	f.fromSSHD.refusals = append(f.cfg.SSHD.ListAccountFaults(), f.fromSSHD.refusals...)

	f.fromSSHD.client = []string{set.KnownHosts.Path, f.cfg.Paths.SSHDropIn()}
	f.fromSSHD.files = slices.Concat(f.fromSSHD.client, f.cfg.SSHD.Files(set))
	if earlier := f.listEarlier(set); len(earlier) > 0 {
		f.fromSSHD.files = appendMissing(f.fromSSHD.files, earlier...)
		if pid := set.PidFile(); pid != "" {
			// Watch the pid file to notice a reload of sshd, which rewrites it.
			f.fromSSHD.files = append(f.fromSSHD.files, pid)
		}
	}
}

// chooseExpiry decides when sshd should stop accepting the nodes' keys in authorized_keys. It returns
// that time, and the options for formatting the keys' lines.
//
// The parameter changed is true if the nodes' entries have changed since the last attempt to write
// the file. The lines must then be rewritten anyway, so a fresh map also renews their expiry time.
func (f *Files) chooseExpiry(v *candmap.View, set *sshd.Settings, t Trust, changed bool) (time.Time, sshkeys.Options) {
	now := f.cfg.Now()
	options := set.Options
	options.MinRSABits = v.Map.MinRSABits
	until := computeExpiry(v.Map.Map, f.keys.until, now, f.dateByOwnClock(t), changed)
	if !options.ExpiryZ {
		options.Location = f.cfg.SSHD.Zone()
	}
	return until, options
}

// write writes the block to the key files, and records the result in f.keys. The parameters until
// and keys describe the nodes' keys in the block: their expiry time, and a string that identifies
// their entries.
func (f *Files) write(ctx context.Context, set *sshd.Settings, block sshkeys.Block, until time.Time, keys string) error {
	reports, err := f.writeBlock(ctx, set, block)
	f.keys.tried = keys
	text := string(block.Bytes())
	f.recordRepairs(reports, text == f.keys.text)
	if text != f.keys.text {
		// Even a failed write may have changed the files. If the old block returns, restoring it is no repair.
		f.keys.text = ""
	}
	if errors.Is(err, sshkeys.ErrUnsafe) {
		f.cfg.SSHD.Forget() // choose the target again; sshd may accept another file by now
	}

	f.quick.Lock()
	defer f.quick.Unlock()
	if err == nil {
		f.keys.wrote = slices.Sorted(maps.Keys(reports))
		f.keys.text = text
		f.keys.until, f.keys.keys = until, keys
	} else if until.After(f.keys.until) {
		// The failed write may still have extended the keys' expiry in some file, so the master must be
		// told the new expiry time.
		f.keys.until = until
	}
	if set.Options.NoExpiry {
		f.keys.until = time.Time{}
	}
	return err
}

// recordRepairs logs and counts the repairs of the key files. The parameter same is true if the
// cluster's block of keys is the same as at the last write. In that case, a file that had to be changed
// counts as repaired.
func (f *Files) recordRepairs(reports map[string]sshkeys.Report, same bool) {
	f.keys.report = sshkeys.Report{}
	for _, path := range slices.Sorted(maps.Keys(reports)) {
		r := reports[path]
		f.logReport(r)
		f.keys.report.Unsafe = append(f.keys.report.Unsafe, r.Unsafe...)
		wasEdited := r.Changed && same && slices.Contains(f.keys.wrote, path)
		if n := len(r.Damage) + len(r.Repaired); n > 0 {
			f.repairs.count(path, n)
		} else if wasEdited {
			f.repairs.count(path, 1)
		}
	}
}

func (f *Files) logReport(r sshkeys.Report) {
	for _, d := range slices.Concat(r.Damage, r.Repaired) {
		f.cfg.Log.Warn("authorized_keys was repaired", zap.String("what", d))
	}
	if len(r.Unsafe) > 0 {
		f.cfg.Log.Warn("sshd may refuse authorized_keys", zap.Strings("why", r.Unsafe))
	}
	if r.Disabled+r.InPlace > 0 {
		f.cfg.Log.Error("lines were changed in place because the file cannot be replaced",
			zap.Int("revoked", r.Disabled), zap.Int("written", r.InPlace))
	}
}

// Expires returns the time at which the nodes' keys in authorized_keys expire. It is zero if
// the files have no keys of nodes, or keys without an expiry time.
func (f *Files) Expires() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.keys.until
}

// PeopleUntil returns the time at which people's keys expire if the node receives no further
// confirmation of the map. It is zero if the map lists nobody for this node.
func (f *Files) PeopleUntil() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.keys.lease
}
