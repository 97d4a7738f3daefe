package sshkeys

import (
	"slices"
	"strings"

	"rolekey/internal/finding/fault"
	"rolekey/internal/readiness"
)

// listAnyClientFaults implements ListFaults for a person who may come from anywhere. A fault has the
// code readiness.MayRefuse if the outcome depends on the client's address, or on facts that v lacks.
//
// A further authentication step after the key is no fault, because a person can complete it.
func (c Config) listAnyClientFaults(a Account, v Visitor) fault.List {
	list := slices.Concat(c.listGeneralFaults(a), c.listUserFaults(a), c.listLockFaults(a, v))
	if v.Groups == nil {
		list = append(list, c.doubtGroups(a)...)
	} else {
		list = append(list, c.listGroupFaults(a, v.Groups)...)
	}

	// AuthenticationMethods is a fault only if none of its steps is a key.
	methods := strings.FieldsFunc(c.readValue("AuthenticationMethods"), func(r rune) bool { return r == ' ' || r == ',' })
	for _, f := range c.methodRefusals() {
		if f.Setting != "AuthenticationMethods" || !slices.Contains(methods, "publickey") {
			list = append(list, f)
		}
	}

	if dir := c.readValue("ChrootDirectory"); dir != "" && dir != "none" {
		list = append(list, c.doubtSetting(a, "ChrootDirectory"))
	}
	return append(list, c.keyRefusals(v.Keys)...)
}

// listUserFaults checks DenyUsers and AllowUsers for logins from any address.
func (c Config) listUserFaults(a Account) (list fault.List) {
	switch always, sometimes := matchAnyClient(c.listSettingValues("DenyUsers"), a.Name); {
	case always:
		list = append(list, c.blameList(a, "DenyUsers"))
	case sometimes:
		list = append(list, c.doubtSetting(a, "DenyUsers"))
	}

	allow := c.listSettingValues("AllowUsers")
	switch always, sometimes := matchAnyClient(allow, a.Name); {
	case always || len(allow) == 0:
	case sometimes:
		list = append(list, c.doubtSetting(a, "AllowUsers"))
	default:
		list = append(list, c.blameList(a, "AllowUsers"))
	}
	return list
}

// matchAnyClient reports whether the patterns of AllowUsers or DenyUsers match the user's logins from
// every client (always), and whether they may match those from some clients (sometimes).
func matchAnyClient(patterns []string, user string) (always, sometimes bool) {
	for _, p := range patterns {
		if name, hosts, isLimited := strings.Cut(p, "@"); matchGlob(name, user) {
			sometimes = true
			always = always || !isLimited || hosts == "*"
		}
	}
	return always, sometimes
}

// doubtSetting returns a fault which says that the named setting may keep account a from logging in.
func (c Config) doubtSetting(a Account, name string) fault.Fault {
	f := c.blameSetting("sshd may not let "+a.Name+" log in", name, strings.Join(c.listSettingValues(name), " "))
	f.Code = readiness.MayRefuse
	return f
}

// doubtGroups returns a fault for DenyGroups and for AllowGroups if they are set. It is for an account
// whose groups are not known.
func (c Config) doubtGroups(a Account) (list fault.List) {
	for _, name := range []string{"DenyGroups", "AllowGroups"} {
		if len(c.listSettingValues(name)) > 0 {
			list = append(list, c.doubtSetting(a, name))
		}
	}
	return list
}
