package sshkeys

import "fmt"

// AuthInfoDropIn returns the text of the drop-in that makes sshd tell the sessions of an
// account by which key they were made.
func AuthInfoDropIn(account string) ([]byte, error) {
	if !userName().MatchString(account) {
		return nil, fmt.Errorf("make sshd configuration: user name %.40q: want letters, digits, dots, hyphens and underscores", account)
	}
	return []byte("# Written by Rolekey, which recognises sessions by their keys. Changes are lost.\n" +
		"Match User " + account + "\n\tExposeAuthInfo yes\n"), nil
}

// KnowsAuthInfo reports whether sshd said that it has the setting ExposeAuthInfo, which came
// with OpenSSH 7.6.
func (c Config) KnowsAuthInfo() bool { return c.readValue("ExposeAuthInfo") != "" }

// HidesKeys returns why sshd does not tell a session by which key it was made, or "". The
// reason names the line of the setting, if there is one.
func (c Config) HidesKeys() string {
	if c.readValue("ExposeAuthInfo") == "yes" {
		return ""
	}
	return c.quoteSetting("ExposeAuthInfo", "no")
}
