package sshkeys

import "fmt"

// AuthInfoDropIn returns the text of an sshd_config drop-in file that enables ExposeAuthInfo for
// account, so that sshd tells each session which key was used to log in.
func AuthInfoDropIn(account string) ([]byte, error) {
	if !userName().MatchString(account) {
		return nil, fmt.Errorf("make sshd configuration: user name %.40q: want letters, digits, dots, hyphens and underscores", account)
	}
	return []byte("# Written by Rolekey, which recognises sessions by their keys. Changes are lost.\n" +
		"Match User " + account + "\n\tExposeAuthInfo yes\n"), nil
}

// KnowsAuthInfo reports whether sshd supports the ExposeAuthInfo setting, which was added in OpenSSH
// 7.6.
func (c Config) KnowsAuthInfo() bool { return c.readValue("ExposeAuthInfo") != "" }

// HidesKeys returns "" if ExposeAuthInfo is on, so that sshd tells each session which key was used to
// log in. Otherwise it returns a message that cites the setting, with its location if known.
func (c Config) HidesKeys() string {
	if c.readValue("ExposeAuthInfo") == "yes" {
		return ""
	}
	return c.quoteSetting("ExposeAuthInfo", "no")
}
