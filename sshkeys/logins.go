package sshkeys

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// DemandsSeveralMethods reports whether sshd may require more than one authentication method for a
// login, such as a key and a password. In that case sshd logs only the last method.
func (c Config) DemandsSeveralMethods() bool {
	return strings.Contains(c.readValue("AuthenticationMethods"), ",")
}

// IsQuiet reports whether sshd's LogLevel is too low for it to log who logs in.
func (c Config) IsQuiet() bool {
	switch strings.ToLower(c.readValue("LogLevel")) {
	case "quiet", "silent", "fatal", "error":
		return true
	}
	return false
}

// Penalties holds the PerSourcePenalties settings with which sshd blocks client addresses after failed
// logins. The zero value means that sshd does not block them.
type Penalties struct {
	Failure time.Duration // penalty added for each failed login
	Least   time.Duration // accumulated penalty at which an address is blocked
	Bits    int           // IPv4 prefix length by which sshd groups clients for penalties
}

// ReadPenalties parses sshd's PerSourcePenalties and PerSourceNetBlockSize settings.
func (c Config) ReadPenalties() Penalties {
	values := map[string]time.Duration{}
	for word := range strings.FieldsSeq(c.readValue("PerSourcePenalties")) {
		name, seconds, _ := strings.Cut(word, ":")
		values[name], _ = time.ParseDuration(seconds + "s") // ignore errors, since some values are not numbers
	}
	if values["authfail"] == 0 {
		return Penalties{}
	}
	text, _, _ := strings.Cut(c.readValue("PerSourceNetBlockSize"), ":")
	bits, _ := strconv.Atoi(text) // 0 on error, which assumes that all clients share one penalty
	return Penalties{values["authfail"], values["min"], bits}
}

// ClassifyAccount returns an opaque key for the account with the given name and groups. Two accounts
// get the same key if they match the same patterns in sshd's Match User and Match Group lines.
func (c Config) ClassifyAccount(name string, groups []string) string {
	var b strings.Builder
	for _, m := range c.from.criteria {
		for p := range strings.SplitSeq(m.patterns, ",") {
			switch pattern := []string{strings.TrimPrefix(p, "!")}; m.on {
			case "user":
				fmt.Fprint(&b, anyGlob(pattern, []string{name}), " ")
			case "group":
				fmt.Fprint(&b, anyGlob(pattern, groups), " ")
			}
		}
	}
	return b.String()
}

// ReadMaxAuthTries returns the number of failed authentication attempts after which sshd closes a
// connection, or 0 if sshd did not report the setting.
func (c Config) ReadMaxAuthTries() int {
	tries, _ := strconv.Atoi(c.readValue("MaxAuthTries"))
	return tries
}
