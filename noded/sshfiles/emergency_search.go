package sshfiles

import (
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/sshkeys"
)

// EmergencySearch finds the emergency keys in an account's key files.
type EmergencySearch struct {
	Account sshkeys.Account
	Now     time.Time

	// Read returns the lines of a key file that Rolekey did not write. Rolekey's own lines play no part,
	// because they are deleted when the machine leaves its cluster.
	Read func(path string) ([]sshkeys.ForeignKey, error)

	// IsRevoked reports whether the cluster has revoked a key. Such keys are left out of the result.
	IsRevoked func(cluster.SSHKey) bool

	// IsOfMachine reports whether a line has a machine's key. Such keys go into EmergencyKeys.OfMachines.
	IsOfMachine func(sshkeys.ForeignKey) bool
}

// keyOutcome is the outcome of a login with one key.
type keyOutcome struct {
	key cluster.SSHKey
	outcome
	isOfMachine bool
}

// Find judges each key that has an unrestricted line. A key counts if it opens the account in every kind
// of login. It is unsure if it may open the account in at least one. logins must not be empty.
func (s EmergencySearch) Find(logins []LoginKind) (r EmergencyKeys) {
	var keys []cluster.SSHKey
	var byLogin []map[string]outcome
	failure := passed
	ofMachines := map[string]bool{}
	for _, l := range logins {
		found, unread := s.judgeLines(l)
		failure = failure.and(unread)

		best := make(map[string]outcome, len(found))
		for _, k := range found {
			blob := string(k.key.Blob)
			ofMachines[blob] = ofMachines[blob] || k.isOfMachine
			before, isRepeated := best[blob]
			if !isRepeated || k.verdict > before.verdict {
				best[blob] = k.outcome
			}
			if !isRepeated && !slices.ContainsFunc(byLogin, func(m map[string]outcome) bool { _, ok := m[blob]; return ok }) {
				keys = append(keys, k.key)
			}
		}
		byLogin = append(byLogin, best)
	}

	// Report the obstacle of the key that comes closest to counting.
	for _, key := range keys {
		o := combineLogins(byLogin, key)
		if ofMachines[string(key.Blob)] {
			if o.verdict != KeyRefused {
				r.OfMachines = append(r.OfMachines, key)
			}
			continue
		}

		switch o.verdict {
		case KeyOpens:
			r.Keys = append(r.Keys, key)
		case KeyUnsure:
			r.Unsure = append(r.Unsure, key)
		}

		isFirstUnsure := o.verdict == KeyUnsure && len(r.Unsure) == 1
		if r.Obstacle == nil || isFirstUnsure {
			r.Obstacle = o.describe()
		}
	}

	r.IsIncomplete = failure != passed || slices.ContainsFunc(logins, func(l LoginKind) bool { return l.isUnsampled })
	if r.Obstacle == nil {
		r.Obstacle = failure.describe()
	}
	if r.Obstacle == nil && len(r.Keys) == 0 {
		r.Obstacle = s.findUsualObstacle(logins)
	}
	if r.Obstacle == nil && len(r.Keys) == 0 && len(r.OfMachines) > 0 {
		r.Obstacle = &readiness.Obstacle{Cause: readiness.CauseMachineKey, Place: r.OfMachines[0].Fingerprint()}
	}
	return r
}

// findUsualObstacle returns the reason why sshd would refuse a key that ssh-copy-id installs, or nil if
// it may accept the key in some kind of login.
func (s EmergencySearch) findUsualObstacle(logins []LoginKind) *readiness.Obstacle {
	if slices.ContainsFunc(logins, func(l LoginKind) bool { return l.judgeUsualFile(s.Account).verdict != KeyRefused }) {
		return nil
	}
	return logins[0].judgeUsualFile(s.Account).describe()
}

// combineLogins returns the outcome for a key over all kinds of login. byLogin has the outcomes of each
// kind, indexed by the keys' blobs.
func combineLogins(byLogin []map[string]outcome, key cluster.SSHKey) outcome {
	worst, best := passed, KeyRefused
	for _, outcomes := range byLogin {
		o, ok := outcomes[string(key.Blob)]
		if !ok {
			o = outcome{KeyRefused, readiness.CauseOtherFile, ""}
		}
		worst = worst.and(o)
		best = max(best, o.verdict)
	}

	if best > worst.verdict {
		worst.verdict = KeyUnsure
	}
	return worst
}

// judgeLines returns an outcome for each unrestricted line of l's key files, in sshd's order. unread has
// the verdict Unsure if a file could not be read.
func (s EmergencySearch) judgeLines(l LoginKind) (found []keyOutcome, unread outcome) {
	unread = passed
	forced := map[string]outcome{} // the effect of the lines with command= so far, indexed by the keys' blobs
	for _, file := range l.Files {
		lines, err := s.Read(file.Path)
		usable := judgeFile(file)

		for _, line := range lines {
			blob := string(line.Key.Blob)
			earlier, isForced := forced[blob]
			if !isForced {
				earlier = passed
			}

			if line.Unrestricted && !s.IsRevoked(line.Key) {
				o := l.account.and(judgeFaults(l.config.ListPersonKeyFaults(line.Key))).and(usable).and(earlier).and(unread)
				found = append(found, keyOutcome{line.Key, o, s.IsOfMachine(line)})
			} else if o := s.judgeForcedCommand(file.Path, usable, line); o != passed {
				forced[blob] = earlier.and(o)
			}
		}

		// What could not be read may force a command on any key of a later file.
		if err != nil {
			unread = unread.and(outcome{KeyUnsure, readiness.CauseFile, err.Error()})
		}
	}
	return found, unread
}

// judgeForcedCommand returns the effect of a line on the later lines with the same key. sshd uses the
// first line that admits the login, so a line with command= takes the shell away. usable is the result of
// judgeFile for the file at path, which has the line.
func (s EmergencySearch) judgeForcedCommand(path string, usable outcome, line sshkeys.ForeignKey) outcome {
	if !slices.Contains(line.Options, "command") || slices.Contains(line.Options, "cert-authority") || line.HasExpired(s.Now) {
		return passed
	}

	// sshd skips a line with from= for some clients, and a rejected file only until somebody repairs it.
	o := outcome{KeyRefused, readiness.CauseForcedCommand, fmt.Sprintf("%s:%d", path, line.Line)}
	if slices.Contains(line.Options, "from") || usable != passed {
		o.verdict = KeyUnsure
	}
	return o
}
