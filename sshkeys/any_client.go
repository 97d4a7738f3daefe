package sshkeys

import (
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/readiness"
)

// ListPersonFaults is like ListFaults for a person's login. A person can complete further authentication
// steps, and may not need a session. A fault has the code readiness.MayRefuse if the outcome depends on
// facts that v lacks.
func (c Config) ListPersonFaults(a Account, v Visitor) fault.List {
	list := slices.Concat(c.ListPersonKeyFaults(v.Keys...), c.listAccountFaults(a), c.accountRefusals(a, v))
	if v.Groups == nil {
		list = append(list, c.makeGroupFaults(a)...)
	}
	return list
}

// JudgePerson returns the reasons why sshd certainly refuses a person's login.
func (c Config) JudgePerson(a Account, v Visitor) []string {
	return slices.DeleteFunc(c.ListPersonFaults(a, v), func(f fault.Fault) bool { return f.Code == readiness.MayRefuse }).ListTexts()
}

// ListPersonKeyFaults returns the faults of ListPersonFaults that depend on the keys.
func (c Config) ListPersonKeyFaults(keys ...cluster.SSHKey) fault.List {
	list := c.keyRefusals(keys)

	// Whether a person's client signs with SHA-1 is not known.
	hasRSA := slices.ContainsFunc(keys, func(k cluster.SSHKey) bool { return k.Type == ssh.KeyAlgoRSA })
	acceptsSHA1 := anyGlob(strings.Split(c.readValue("PubkeyAcceptedAlgorithms"), ","), []string{ssh.KeyAlgoRSA})
	for i, f := range list {
		if hasRSA && acceptsSHA1 && f.Setting == "PubkeyAcceptedAlgorithms" {
			list[i].Code = readiness.MayRefuse
		}
	}
	return list
}

// ListShellFaults is like ListPersonFaults for a person who needs a shell on the machine.
func (c Config) ListShellFaults(a Account, v Visitor) fault.List {
	list := append(c.ListPersonFaults(a, v), c.listSessionFaults()...)
	if dir := c.readValue("ChrootDirectory"); dir != "" && dir != "none" {
		list = append(list, c.makeSettingFault(a, "ChrootDirectory"))
	}
	return list
}

// makeSettingFault returns a fault which says that the named setting may keep account a from logging in.
func (c Config) makeSettingFault(a Account, name string) fault.Fault {
	f := c.blameSetting("sshd may not let "+a.Name+" log in", name, strings.Join(c.listSettingValues(name), " "))
	f.Code = readiness.MayRefuse
	return f
}

// makeGroupFaults returns a fault for DenyGroups and for AllowGroups if they are set. It is for an account
// whose groups are not known.
func (c Config) makeGroupFaults(a Account) (list fault.List) {
	for _, name := range []string{"DenyGroups", "AllowGroups"} {
		if len(c.listSettingValues(name)) > 0 {
			list = append(list, c.makeSettingFault(a, name))
		}
	}
	return list
}

// ChecksGroups reports whether sshd has AllowGroups or DenyGroups, so that an account's groups matter.
func (c Config) ChecksGroups() bool { return len(c.makeGroupFaults(Account{})) > 0 }
