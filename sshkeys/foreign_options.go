package sshkeys

import (
	"regexp"
	"strings"
)

// refusal matches forced commands in authorized_keys that do nothing but print a message, sleep and
// exit, such as the one that cloud-init writes for disable_root. It allows no characters that a shell
// would expand.
var refusal = func() *regexp.Regexp {
	const (
		word    = `(?:[A-Za-z0-9_.,:!/-]|'[^']*'|"[^"$\\` + "`" + `]*")+`
		command = `[ \t]*(?:echo(?:[ \t]+` + word + `)*|sleep[ \t]+[0-9]+|exit(?:[ \t]+[0-9]+)?|(?:(?:/usr)?/bin/)?false|(?:/usr)?/sbin/nologin)[ \t]*`
	)
	return regexp.MustCompile(`^` + command + `(?:;` + command + `)*;?$`)
}()

// refusesLogin reports whether an authorized_keys line with these options gives no access, because it
// forces a harmless command and disables port forwarding. If in doubt, it returns false.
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
