package sshkeys

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// DemandsSeveralMethods reports whether a login may need more than one method, such as a key and a
// password. sshd then logs only the last.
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

// Penalties are the settings by which sshd blocks the addresses of clients that fail. The zero value
// blocks nobody.
type Penalties struct {
	Failure time.Duration // that a failed login adds
	Least   time.Duration // that an address must have before it is blocked
	Bits    int           // of an IPv4 address that sshd tells clients apart by
}

// ReadPenalties returns what PerSourcePenalties and PerSourceNetBlockSize say.
func (c Config) ReadPenalties() Penalties {
	values := map[string]time.Duration{}
	for word := range strings.FieldsSeq(c.readValue("PerSourcePenalties")) {
		name, seconds, _ := strings.Cut(word, ":")
		values[name], _ = time.ParseDuration(seconds + "s") // some values are words
	}
	if values["authfail"] == 0 {
		return Penalties{}
	}
	text, _, _ := strings.Cut(c.readValue("PerSourceNetBlockSize"), ":")
	bits, _ := strconv.Atoi(text) // then all clients may count as one
	return Penalties{values["authfail"], values["min"], bits}
}

// ClassifyAccount returns a text that is the same for all accounts that no Match line distinguishes.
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

// ReadMaxAuthTries returns the number of failures at which sshd ends a connection, or 0 if it did not say.
func (c Config) ReadMaxAuthTries() int {
	tries, _ := strconv.Atoi(c.readValue("MaxAuthTries"))
	return tries
}
