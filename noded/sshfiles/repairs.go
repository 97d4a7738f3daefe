package sshfiles

import (
	"fmt"
	"slices"
	"time"

	"rolekey/internal/report/audit"
)

const (
	auditEvery  = time.Minute      // minimum interval between audit log entries about repairs of one file
	rivalWindow = 10 * time.Minute // the period over which a file's recent repairs are counted
	rivalMany   = 3                // this many repairs of a file within rivalWindow are reported as a fault
)

// repairs counts how often noded has undone other programs' changes to the SSH files.
type repairs struct {
	now    func() time.Time
	audit  *audit.Log
	byPath map[string]*repairCount
	all    int
}

type repairCount struct {
	unlogged int64 // number of repairs since the last audit log entry
	loggedAt time.Time
	times    []time.Time // times of the repairs within the last rivalWindow
}

// count records n repairs of the file at path.
func (r *repairs) count(path string, n int) {
	if r.byPath == nil {
		r.byPath = map[string]*repairCount{}
	}
	c := r.byPath[path]
	if c == nil {
		c = &repairCount{}
		r.byPath[path] = c
	}

	c.unlogged += int64(n)
	r.all++
	if len(c.times) < 1000 {
		c.times = append(c.times, r.now())
	}

	r.writeAuditLines()
}

// writeAuditLines writes an audit log entry for each file with unreported repairs, at most once per
// auditEvery.
func (r *repairs) writeAuditLines() {
	if len(r.byPath) == 0 {
		return
	}
	now := r.now()
	for path, c := range r.byPath {
		c.times = slices.DeleteFunc(c.times, func(t time.Time) bool { return now.Sub(t) > rivalWindow })
		if c.unlogged > 0 && (c.loggedAt.IsZero() || now.Sub(c.loggedAt) >= auditEvery) {
			r.audit.Write(audit.Event{Act: audit.KeysRepaired, Target: path, Count: c.unlogged})
			c.unlogged, c.loggedAt = 0, now
		}
	}
}

// These texts explain frequent repairs of a key file, and of a file of the ssh client.
const (
	keyFileAdvice = "such as Puppet with purge_ssh_keys or Ansible with exclusive. " +
		"Each time, the keys of the cluster and of its administrators are missing for a moment. Give Rolekey a file of its own: " +
		"see \"Configuration management\" in docs/administrators.rst"
	clientFileAdvice = "such as a script that runs ssh-keygen -H or sort, or configuration management. " +
		"Each time, ssh from this node to others may fail for a moment. Make that program leave the file alone; " +
		"for known_hosts, you can instead set known_hosts in [ssh] of noded.toml to a file of Rolekey's own, and restart noded"
)

// listContestedFiles returns a message for each file that another program keeps rewriting. clientPaths
// lists the files of the ssh client, which need other advice than key files.
func (r *repairs) listContestedFiles(clientPaths []string) []string {
	var list []string
	for path, c := range r.byPath {
		if len(c.times) < rivalMany {
			continue
		}

		advice := keyFileAdvice
		if slices.Contains(clientPaths, path) {
			advice = clientFileAdvice
		}
		list = append(list, fmt.Sprintf("noded has repaired %s %d times within %.0f minutes, because another program keeps rewriting it, %s",
			path, len(c.times), rivalWindow.Minutes(), advice))
	}

	slices.Sort(list)
	return list
}
