package sshkeys

import (
	"regexp"
	"strings"
)

// refusal matches commands that only print a text, wait and fail, such as the one that
// cloud-init writes for disable_root. Their words have no character that a shell expands.
var refusal = func() *regexp.Regexp {
	const (
		word    = `(?:[A-Za-z0-9_.,:!/-]|'[^']*'|"[^"$\\` + "`" + `]*")+`
		command = `[ \t]*(?:echo(?:[ \t]+` + word + `)*|sleep[ \t]+[0-9]+|exit(?:[ \t]+[0-9]+)?|(?:(?:/usr)?/bin/)?false|(?:/usr)?/sbin/nologin)[ \t]*`
	)
	return regexp.MustCompile(`^` + command + `(?:;` + command + `)*;?$`)
}()

// refusesLogin reports whether a line with these options gives its key nothing: it forces a
// command that does nothing, and allows no forwarding of ports. If in doubt, it reports false.
func refusesLogin(options []string) bool {
	forced := false
	forwards := true
	for _, option := range options {
		name, value, _ := strings.Cut(option, "=")
		switch strings.ToLower(name) {
		case "command":
			command := strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(value, `"`), `"`), `\"`, `"`)
			forced = refusal.MatchString(command)
			if !forced {
				return false
			}
		case "restrict", "no-port-forwarding":
			forwards = false
		case "port-forwarding":
			forwards = true
		case "environment", "tunnel", "cert-authority":
			return false
		}
	}
	return forced && !forwards
}
