package state

import (
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/pki"
)

// namesInAdvice is the maximum number of names in one line of AdviseCAUpdate, so that the line fits
// into an entry of a job's log.
const namesInAdvice = 40

// AdviseCAUpdate returns lines of text that list the clients of the remote API, and what each must do
// after the cluster's CA has changed. node is the node from which they should fetch the CA certificate.
// It returns nil if the remote API uses a certificate that the administrator has supplied.
func (s *State) AdviseCAUpdate(node cluster.Name, now time.Time) (lines []string) {
	if len(s.RAPI.Cert) > 0 {
		return nil
	}

	advise := func(names []string, advice string) {
		for some := range slices.Chunk(names, namesInAdvice) {
			lines = append(lines, strings.Join(some, ", ")+": "+advice)
		}
	}

	const file = "NAME.pem"
	const where = "on the workstation, with the file of --cert as " + file + ": "
	withLogin, without := s.splitCertHolders(now)
	advise(withLogin, where+pki.FormatCertUpdate(file, pki.FormatCAFetch("root", string(node))))
	advise(withLogin, pki.SharedAccountNote)
	advise(without, "get "+pki.FindCASource()+" of "+string(node)+" from an administrator; then "+where+pki.FormatCertUpdate(file, "cat ca.pem"))

	var users []string
	for _, u := range s.RAPI.Users {
		users = append(users, "user "+u.Name)
	}
	advise(users, "replace the client's CA certificate by the first one in "+pki.FindCASource()+" of "+string(node))
	return lines
}

// splitCertHolders returns the names of the people with a valid certificate for the remote API, split
// by whether they can also log in to every node with SSH.
func (s *State) splitCertHolders(now time.Time) (withLogin, without []string) {
	for _, c := range s.RAPI.Admins {
		i := slices.IndexFunc(s.Admins, func(a Admin) bool { return a.Name == c.Name })
		switch {
		case !now.Before(c.NotAfter), i >= 0 && s.Admins[i].Expired(now):
		case i >= 0 && s.LogsIn(&s.Admins[i], now):
			withLogin = append(withLogin, c.Name)
		default:
			without = append(without, c.Name)
		}
	}
	return withLogin, without
}
