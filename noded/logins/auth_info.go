package logins

import (
	"bytes"
	"encoding/base64"
	"os"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/bounded"
	"rolekey/noded/system"
)

// Identifying a login by its auth file
//
// With "ExposeAuthInfo yes", sshd writes the methods and keys of each login to a file that the account
// owns. The programs that sshd starts in the session get the file's path in SSH_USER_AUTH. A root user
// in the session can change both the file and the variable, so how far the file is believed depends on
// the decision:
//
//   - To end a session, one file that contains a revoked key is enough. A forged file harms only
//     the session that refers to it.
//   - To keep a session that comes from a revoked address, the file must be trusted. All programs
//     of the session must refer to this file, and no other session may do so. The file must date
//     from that login, and be unchanged since the programs started. If no program refers to a file,
//     all files that may belong to the login must have the same content; see idle.go.
//
// If anything is inconsistent or unreadable, the login is judged by its client address.

const (
	authVariable = "SSH_USER_AUTH="
	maxEnviron   = 4 << 20
	maxAuthFiles = 16 // maximum number of auth files read for one session

	loginWindow = 2 * time.Minute // sshd's default LoginGraceTime
	clockSlack  = 50 * time.Millisecond

	maxClockPause = time.Millisecond // longest tolerated delay between reading the wall and boot clocks
	maxClockReads = 10
)

// authInfo is what sshd's ExposeAuthInfo files reveal about how a login authenticated.
type authInfo struct {
	files []string         // paths in SSH_USER_AUTH of the login's programs
	keys  []cluster.SSHKey // keys found in any of those files
	own   *authFile        // the file, if there is just one and sshd wrote it for this login
	// trusted is true if all the login's programs refer to the file in the field "own", and that file
	// lists no host-based, GSSAPI or "none" authentication.
	trusted bool

	// The following fields are used if own is nil. Auth files are then matched to logins by their
	// creation times; see idle.go.
	possible []*authFile // files that may belong to this login, oldest first
	assigned *authFile   // a file in possible that is assigned to no other login, or nil
	complete bool        // true if the login's real file is known to be in possible
}

func keyText(k cluster.SSHKey) string { return base64.StdEncoding.EncodeToString(k.Blob) }

// readAuthInfo sets the auth field of each login from the files that its programs refer to in
// SSH_USER_AUTH. If two logins refer to the same file, it is trusted for neither.
func (s *Sessions) readAuthInfo(logins []*login, list []system.Process, uid int) {
	named := map[string]int{}
	for _, l := range logins {
		// If l.auth.own is already set, recallLogins has copied the auth info from the previous
		// snapshot.
		if l.auth.own == nil {
			l.auth = s.authInfoOf(l, list, uid)
		}
		for _, f := range l.auth.files {
			named[f]++
		}
	}

	for _, l := range logins {
		if slices.ContainsFunc(l.auth.files, func(f string) bool { return named[f] > 1 }) {
			l.auth.own, l.auth.trusted = nil, false
		}
	}
}

// authInfoOf reads the auth files that the programs of the login l refer to in SSH_USER_AUTH. list is
// the process list in which those programs are found.
func (s *Sessions) authInfoOf(l *login, list []system.Process, uid int) (out authInfo) {
	oldest := time.Duration(0)
	unanimous := true
	for _, p := range list {
		if !l.isServedBy(p.Parent) || system.IsSSHD(p.Title) {
			continue
		}

		name := s.authVariable(p.PID)
		unanimous = unanimous && name != ""
		if name != "" {
			out.files = union(out.files, []string{name})
		}
		if oldest == 0 || p.Began < oldest {
			oldest = p.Began
		}
	}

	out.files = out.files[:min(len(out.files), maxAuthFiles)]
	for _, name := range out.files {
		f, err := readAuthFile(s.translatePath(l.serves[0].PID, name), uid)
		if err != nil {
			continue
		}

		out.keys = append(out.keys, f.keys...)
		if len(out.files) == 1 && f.intact && wasMadeAtLogin(f.changed, l.findStartTime(), oldest) {
			out.own = f
			out.trusted = unanimous && f.plain
		}
	}

	return out
}

// wasMadeAtLogin reports whether a file was last changed while a client was logging in. The change must
// lie within loginWindow after the login started, and before the session's oldest program started. The
// arguments began and oldest are these two start times, measured since boot.
func wasMadeAtLogin(changed time.Time, began, oldest time.Duration) bool {
	login, session := convertToWallTime(began), convertToWallTime(oldest)
	return changed.After(login.Add(-clockSlack)) && changed.Before(login.Add(loginWindow)) && changed.Before(session.Add(clockSlack))
}

// convertToWallTime converts a time since boot into wall clock time, using the clock's current setting.
// After the clock has been stepped, the timestamps of older auth files therefore do not match their
// logins, and those files are not trusted.
func convertToWallTime(sinceBoot time.Duration) time.Time {
	return findBootTime(time.Now, system.SinceBoot).Add(sinceBoot)
}

// findBootTime returns the wall clock time at which the machine booted, computed as now minus
// sinceBoot. If the thread is delayed between reading the two clocks, the result would be off, so it
// reads them again.
func findBootTime(now func() time.Time, sinceBoot func() time.Duration) (boot time.Time) {
	for range maxClockReads {
		before := sinceBoot()
		boot = now().Add(-before)
		if sinceBoot()-before <= maxClockPause {
			break
		}
	}
	return boot
}

// authVariable returns the path in SSH_USER_AUTH in the environment of a process. It returns "" if the
// variable is missing, occurs more than once, or has a path that sshd would not use.
func (s *Sessions) authVariable(pid int) string {
	f, err := os.Open(s.proc.File(pid, "environ"))
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()

	text, err := bounded.ReadAll(f, f.Name(), maxEnviron)
	if err != nil {
		return ""
	}

	name := ""
	for v := range bytes.SplitSeq(text, []byte{0}) {
		if value, ok := bytes.CutPrefix(v, []byte(authVariable)); ok {
			if name != "" || !authFileName().Match(value) {
				return ""
			}
			name = string(value)
		}
	}
	return name
}
