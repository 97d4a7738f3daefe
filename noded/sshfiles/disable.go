package sshfiles

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// disabling holds the state of one DisableLines request.
type disabling struct {
	*Files
	current *candmap.Map
	wanted  map[string]bool  // fingerprints of the keys whose lines should be commented out
	earlier []cluster.SSHKey // people's keys from the older maps that came with the request
	dryRun  bool
	last    bool // no person could log in if the requested keys were disabled
}

// DisableLines disables the keys in q by commenting out lines that Rolekey did not write. This is the
// only exception to guarantee G8, which says that such lines are left alone. So the node checks each
// key for itself instead of trusting the request: a signed map must have revoked the key, or limited
// the key to other nodes.
func (f *Files) DisableLines(ctx context.Context, v *candmap.View, q *rpc.DisableLinesRequest) (rpc.DisableLinesReply, error) {
	out := rpc.DisableLinesReply{Lines: []rpc.DisabledLine{}}
	if v.Map == nil {
		return out, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map")
	}

	set, err := f.cfg.SSHD.Current(ctx)
	if err != nil {
		return out, err
	}

	found, err := f.cfg.SSHD.ListKeySources(ctx, set)
	out.Problems = appendProblem(out.Problems, err)
	d, unlinked := f.newDisabling(v, q)

	f.mu.Lock()
	defer f.mu.Unlock()

	sources := f.describeSources(set, found)
	d.last = !d.hasOtherKey(ctx, set, sources)
	for _, s := range sources {
		lines, err := d.disableIn(ctx, s)
		out.Lines = append(out.Lines, lines...)
		out.Problems = appendProblem(out.Problems, err)
	}

	if slices.ContainsFunc(out.Lines, func(l rpc.DisabledLine) bool { return l.Skipped == notRevoked }) {
		out.Problems = appendProblem(out.Problems, unlinked)
	}
	if n := len(out.Lines); n > rpc.MaxRootKeys {
		out.Lines = out.Lines[:rpc.MaxRootKeys]
		out.Problems = append(out.Problems, fmt.Sprintf("%d lines have the keys, of which the first %d are listed", n, rpc.MaxRootKeys))
	}

	return out, nil
}

// newDisabling prepares the handling of the request q. If some of the maps in q cannot be verified, it
// returns an error together with a usable result.
func (f *Files) newDisabling(v *candmap.View, q *rpc.DisableLinesRequest) (d *disabling, err error) {
	f.recordMap(v)
	d = &disabling{Files: f, current: v.Map.Map, wanted: map[string]bool{}, dryRun: q.DryRun}
	for _, print := range q.Keys {
		d.wanted[print] = true
	}
	d.earlier, err = ListEarlierKeys(v.Map, q.Maps)
	return d, err
}

func (d *disabling) isWanted(k cluster.SSHKey) bool { return d.wanted[sshkeys.Fingerprint(k)] }

// disableIn comments out the lines of the file s that hold the requested keys, except in a dry run. It
// returns all lines with these keys. If a line must stay or could not be changed, its field Skipped
// gives the reason.
func (d *disabling) disableIn(ctx context.Context, s keySource) ([]rpc.DisabledLine, error) {
	text, err := readKeys(s.file.Path)
	lines := d.judgeLines(s, text)
	if d.dryRun || len(listChosen(lines)) == 0 {
		return lines, err
	}

	failure := commentOutPatiently(ctx, s.file, func(text []byte) []int {
		lines = d.judgeLines(s, text)
		return listChosen(lines)
	})
	d.auditLines(ctx, lines, failure)

	for i := range lines {
		if failure != nil && lines[i].Skipped == "" {
			lines[i].Skipped = failure.Error()
		}
	}
	return lines, err
}

// commentOutPatiently comments out the lines that choose selects, and retries briefly while another
// process is writing the file.
func commentOutPatiently(ctx context.Context, file sshkeys.File, choose func([]byte) []int) error {
	return writePatiently(ctx, func() error { return file.CommentOut(choose) })
}

// writePatiently calls write, and retries briefly while another process has the file open for writing.
// That process may be a child of noded, which holds a copy of the previous write's file descriptor
// between fork and exec.
func writePatiently(ctx context.Context, write func() error) error {
	for try := 1; ; try++ {
		err := write()
		if !errors.Is(err, sshkeys.ErrWriting) || try >= countWriterTries() || task.Pause(ctx, writerWait, nil) != nil {
			return err
		}
	}
}

// listChosen returns the line numbers of the lines to comment out: those whose Skipped is empty.
func listChosen(lines []rpc.DisabledLine) (numbers []int) {
	for _, l := range lines {
		if l.Skipped == "" {
			numbers = append(numbers, l.Line)
		}
	}
	return numbers
}

func (d *disabling) judgeLines(s keySource, text []byte) (lines []rpc.DisabledLine) {
	for l := range d.listUnmanaged(s, text) {
		if d.isWanted(l.Key) {
			l.Skipped = d.explainSkip(l)
			lines = append(lines, rpc.DisabledLine{RootKey: l})
		}
	}
	return lines
}

// Reasons why DisableLines does not comment out a line.
const (
	notRevoked  = "no signed map that this node knows has revoked the key for a person"
	stillListed = "the map of this node still lists the key"
	lastKey     = "it is the last key by which a person can log in to this node"
)

// explainSkip returns the reason why the line k must not be commented out, or "" if it may be.
func (d *disabling) explainSkip(k rpc.RootKey) string {
	has := func(keys []cluster.SSHKey) bool { return slices.ContainsFunc(keys, k.Key.Equal) }
	ofPerson := slices.ContainsFunc(d.current.ListPeopleOn(d.cfg.Node), func(p candmap.Person) bool { return has(p.SSH) })
	ofNode := slices.ContainsFunc(d.current.Candidates, func(c candmap.Candidate) bool { return has(c.SSH) })
	switch {
	case ofNode, ofPerson && !d.dryRun:
		return stillListed
	case !d.history().HasPersonKey(k.Key) && !has(d.earlier):
		return notRevoked
	case k.Skipped == "" && d.last:
		return lastKey
	}
	return k.Skipped
}

// hasOtherKey reports whether some person could still log in after the requested keys are disabled. It
// ignores the keys of nodes, which only help somebody who is already logged in to a candidate.
func (d *disabling) hasOtherKey(ctx context.Context, set *sshd.Settings, sources []keySource) bool {
	var usable, hidden []cluster.SSHKey
	files := d.listFiles(set)
	for _, s := range sources {
		if slices.Contains(files, s.file.Path) && s.file.Fit() == nil && len(sshd.ListUnreadable(s.file)) == 0 {
			text, _ := readKeys(s.file.Path) // disableIn reports the error
			u, h := d.listUsable(s, text)
			usable = append(usable, u...)
			hidden = append(hidden, h...)
		}
	}

	isRevoked := d.newRevocationCheck(set)
	hasAdministrator := slices.ContainsFunc(usable, func(k cluster.SSHKey) bool {
		return !d.isWanted(k) && !isRevoked(k) && !slices.ContainsFunc(hidden, k.Equal) && d.isAccepted(k)
	})
	return hasAdministrator || d.hasOtherEmergencyKey(ctx, set)
}

// hasOtherEmergencyKey reports whether an emergency key remains after the requested keys are disabled. It
// ignores the settings of sshd that refuse the whole account, because these refuse the requested keys, too.
func (d *disabling) hasOtherEmergencyKey(ctx context.Context, set *sshd.Settings) bool {
	logins := d.logins.List(ctx, d.cfg.SSHD, set, d.cfg.Paths)
	for i, l := range logins {
		logins[i] = l.AssumeAdmitted()
	}

	search := d.newEmergencySearch(set, ReadMachineKeys(d.cfg.Paths, set.Account).Has)
	return slices.ContainsFunc(search.Find(logins).Keys, func(k cluster.SSHKey) bool { return !d.isWanted(k) })
}

// listUsable classifies the keys in the given content of the key file s. usable lists the administrators'
// keys that have a current line. hidden lists the keys that give no shell, because a line with a forced
// command takes precedence over Rolekey's line.
func (d *disabling) listUsable(s keySource, text []byte) (usable, hidden []cluster.SSHKey) {
	for _, p := range s.owner.ListPersonLines(text, d.cfg.SSHD.Zone()) {
		if p.Until.IsZero() || p.Until.After(d.cfg.Now()) {
			usable = append(usable, p.Key)
		}
	}

	for l := range d.listUnmanaged(s, text) {
		if l.HidesShell() {
			hidden = append(hidden, l.Key)
		}
	}
	return usable, hidden
}

func (d *disabling) auditLines(ctx context.Context, lines []rpc.DisabledLine, failure error) {
	for _, l := range lines {
		if l.Skipped == "" {
			d.cfg.Audit.Write(audit.Event{
				Act:    audit.KeyLineDisabled,
				Caller: audit.CallerOf(ctx),
				Target: l.File,
				Before: audit.Values{"line": strconv.Itoa(l.Line), "key": sshkeys.Fingerprint(l.Key), "comment": l.Comment},
			}.Of(failure))
		}
	}
}
