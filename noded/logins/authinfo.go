package logins

import (
	"bytes"
	"encoding/base64"
	"io"
	"os"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/noded/processes"
)

// How a login was authenticated
//
// With "ExposeAuthInfo yes" sshd writes the methods and keys of a login to a file
// that belongs to the account. What it starts in the session finds the path in
// SSH_USER_AUTH. Root in the session can change both, so it depends on the purpose
// whether the file counts:
//
//   - To end a session, one file that names a revoked key is enough. A forged file
//     harms only the session that it is in.
//   - To spare a session from a revoked address, the file must be trusted: all
//     processes of the session name the same file, no other session names it, and it
//     is as sshd made it at that login, untouched since the processes started. If they name
//     no file, all that are possible must say the same; see idle.go.
//
// If anything differs or cannot be read, the address decides.

const (
	authVariable = "SSH_USER_AUTH="
	maxEnviron   = 4 << 20
	maxAuthFiles = 16 // of one session

	loginWindow = 2 * time.Minute // sshd's default LoginGraceTime
	clockSlack  = 50 * time.Millisecond

	maxClockPause = time.Millisecond // between reading two clocks
	maxClockReads = 10
)

// authInfo is what sshd's files tell about a login.
type authInfo struct {
	files   []string         // that its programs name
	keys    []cluster.SSHKey // from all of these
	own     *authFile        // the only one of them, if sshd wrote it for this login
	trusted bool             // all programs name own, and its content is plain

	// If the session names no file of its own, the files are matched to logins by their times; see
	// idle.go.
	possible []*authFile // the oldest first
	assigned *authFile   // one of them, which no other login has been assigned
	complete bool        // its file is among them
}

func keyText(k cluster.SSHKey) string { return base64.StdEncoding.EncodeToString(k.Blob) }

// readAuthInfo reads the files that the programs of the logins name. A file that two
// logins name belongs to neither.
func (s *Sessions) readAuthInfo(logins []*login, list []processes.Process, uid int) {
	named := map[string]int{}
	for _, l := range logins {
		if l.auth.own == nil { // otherwise it is recalled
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

// authInfoOf reads the files that the processes of a session name.
func (s *Sessions) authInfoOf(l *login, list []processes.Process, uid int) (out authInfo) {
	oldest := time.Duration(0)
	unanimous := true
	for _, p := range list {
		if !l.isServedBy(p.Parent) || processes.IsSSHD(p.Title) {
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

// wasMadeAtLogin reports whether a file was last changed during the login, and before
// the oldest process of the session started.
func wasMadeAtLogin(changed time.Time, began, oldest time.Duration) bool {
	login, session := convertToWallTime(began), convertToWallTime(oldest)
	return changed.After(login.Add(-clockSlack)) && changed.Before(login.Add(loginWindow)) && changed.Before(session.Add(clockSlack))
}

// convertToWallTime converts a time since boot into wall clock time. After the clock was set, the times of
// older files do not match their logins, so those files are not trusted.
func convertToWallTime(sinceBoot time.Duration) time.Time {
	return findBootTime(time.Now, processes.SinceBoot).Add(sinceBoot)
}

// findBootTime returns when the machine started, by the clock as it is set. A pause of this thread
// between reading the two clocks would shift the result, so it reads them again after one.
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

// authVariable returns the path that a process got in SSH_USER_AUTH. It returns "" if
// there is none, or more than one, or one that sshd would not give.
func (s *Sessions) authVariable(pid int) string {
	f, err := os.Open(s.proc.File(pid, "environ"))
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }()
	text, err := io.ReadAll(io.LimitReader(f, maxEnviron))
	if err != nil || len(text) == maxEnviron {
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
