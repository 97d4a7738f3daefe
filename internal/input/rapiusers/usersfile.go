package rapiusers

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
)

// Line is a checked line of Ganeti's file of users.
type Line struct {
	Number     int // of the line
	Name       string
	Permission cluster.Permission

	scheme   string         // ha1Scheme, or "" for clear text
	password cluster.Secret // or its HA1 hash
}

// HashPassword returns the hash that the cluster stores for the user.
func (l Line) HashPassword() (cluster.Secret, error) {
	return computeHash(l.scheme, l.password.Reveal())
}

// ReadLines reads Ganeti's file of users, as usertext.Read returns it. Its lines are
// "name password [options]". The password is clear text, {cleartext}… or {HA1}…, with
// the scheme in upper or lower case. The options are read and write, separated by commas
// and perhaps blanks. A line that cannot be used is reported as a problem, and one that
// should be improved as a warning. Both name the line and quote nothing of it:
// in a malformed line, any word may hold the password.
func ReadLines(text []byte) (users []Line, warnings, problems []string) {
	seen := map[string]int{}
	for n, line := range usertext.Lines(text) {
		if len(users)+len(problems) == MaxUsers {
			return nil, nil, append(problems, fmt.Sprintf("more than %d users", MaxUsers))
		}
		u, err := parseUser(line)
		if err == nil && seen[u.Name] != 0 {
			err = fmt.Errorf("the user is listed twice, first in line %d", seen[u.Name])
		}
		if err != nil {
			problems = append(problems, fmt.Sprintf("line %d: %v", n, err))
			continue
		}
		if len(u.password.Reveal()) < minPassword {
			warnings = append(warnings, fmt.Sprintf("line %d: the password has less than %d bytes", n, minPassword))
		}
		u.Number = n
		seen[u.Name] = n
		users = append(users, u)
	}
	return users, warnings, problems
}

// parseUser reads one line.
func parseUser(line string) (u Line, err error) {
	name, rest := cutBlank(line)
	password, options := cutBlank(rest)
	u = Line{Name: name}
	if password == "" {
		return u, errors.New("want name, password and perhaps options, separated by blanks")
	}
	// The name must also be a segment of the user's path in the API.
	if CheckName(name) != nil || strings.Contains(name, "/") || name == "." || name == ".." {
		return u, fmt.Errorf("want a name of 1 to %d printable ASCII characters without : # and /, and neither . nor .. alone", MaxName)
	}
	if u.Permission, err = permissionOf(options); err != nil {
		return u, err
	}
	err = u.setPassword(password)
	return u, err
}

// cutBlank splits a text at its first blanks.
func cutBlank(s string) (first, rest string) {
	i := strings.IndexFunc(s, unicode.IsSpace)
	if i < 0 {
		return s, ""
	}
	return s[:i], strings.TrimSpace(s[i:])
}

func permissionOf(options string) (cluster.Permission, error) {
	p := cluster.PermissionRead
	for o := range strings.SplitSeq(options, ",") {
		o = strings.TrimSpace(o)
		switch o {
		case "", "read":
		case "write":
			p = cluster.PermissionWrite
		default:
			return "", errors.New("want only the options read and write after the password, which has no blanks")
		}
	}
	return p, nil
}

// setPassword reads a password, which may begin with a scheme.
func (l *Line) setPassword(password string) error {
	scheme, rest, found := strings.Cut(password, "}")
	if !strings.HasPrefix(password, "{") || !found {
		return l.setClearText(password)
	}
	switch strings.ToLower(scheme[1:]) {
	case "cleartext":
		return l.setClearText(rest)
	case "ha1":
		ha1, err := parseHA1(rest)
		l.scheme = ha1Scheme
		l.password = cluster.NewSecret(ha1)
		return err
	}
	return errors.New("the password scheme is not known: want {cleartext} or {HA1}")
}

// setClearText also accepts short passwords, because clients use them already.
func (l *Line) setClearText(password string) error {
	if password == "" {
		return errors.New("the password is empty")
	}
	l.password = cluster.NewSecret([]byte(password))
	return checkPassword(1, l.password.Reveal())
}
