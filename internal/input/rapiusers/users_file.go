package rapiusers

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
)

// Line is a validated entry of Ganeti's users file.
type Line struct {
	Number     int // line number in the file
	Name       string
	Permission cluster.Permission

	scheme   string         // ha1Scheme, or "" for clear text
	password cluster.Secret // the clear-text password or its HA1 hash, depending on scheme
}

// HashPassword returns the hash that the cluster stores for the user.
func (l Line) HashPassword() (cluster.Secret, error) {
	return computeHash(l.scheme, l.password.Reveal())
}

// Password returns the password or HA1 hash from which HashPassword computes its result.
func (l Line) Password() cluster.Secret { return l.password }

// ReadLines parses Ganeti's users file, as returned by usertext.Read. Each line has the form "name
// password [options]". The password is plain text, or has a case-insensitive {cleartext} or {HA1}
// prefix. The options are "read" and "write", separated by commas and optional spaces.
//
// Besides the users, ReadLines returns a warning for each short password, and a problem for each
// unusable line. These messages give the line number but never quote the line, because in a malformed
// line any word could be the password.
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

// parseUser parses one line of Ganeti's users file.
func parseUser(line string) (u Line, err error) {
	name, rest := cutBlank(line)
	password, options := cutBlank(rest)
	u = Line{Name: name}
	if password == "" {
		return u, errors.New("want name, password and perhaps options, separated by blanks")
	}

	// The name must also be usable as a segment of a URL path in the API.
	if CheckName(name) != nil || strings.Contains(name, "/") || name == "." || name == ".." {
		return u, fmt.Errorf("want a name of 1 to %d printable ASCII characters without : # and /, and neither . nor .. alone", MaxName)
	}

	if u.Permission, err = permissionOf(options); err != nil {
		return u, err
	}
	err = u.setPassword(password)
	return u, err
}

// cutBlank splits s around its first run of white space.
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

// setPassword parses the password field of a line, which may begin with {cleartext} or {HA1}, and
// stores it in l.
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

// setClearText validates a clear-text password and stores it in l. It accepts passwords shorter than
// minPassword, because existing Ganeti clients already use them.
func (l *Line) setClearText(password string) error {
	if password == "" {
		return errors.New("the password is empty")
	}
	l.password = cluster.NewSecret([]byte(password))
	return checkPassword(1, l.password.Reveal())
}
