package sshprobe

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/lists"
)

// comparison holds two sets of ssh's settings for one destination.
type comparison struct {
	client Client
	to     Destination
	got    settings // from root's whole configuration
	want   settings // from Rolekey's drop-in alone
}

// effect says what an option of root's does to the login.
type effect uint8

const (
	uncertain effect = iota // only a login can tell
	harmless
	breaking
)

// harmlessOptions lists common options that need no test login.
//
// Some of them can break a login in ways that noded cannot test: KnownHostsCommand needs a capability
// that noded lacks, forwardings could collide with root's own, and IdentitiesOnly concerns the agent of
// root's session.
var harmlessOptions = strings.Fields(`
	addkeystoagent batchmode canonicaldomains canonicalizefallbacklocal canonicalizehostname canonicalizemaxdots
	checkhostip compression connectionattempts connecttimeout controlmaster controlpersist dynamicforward escapechar
	exitonforwardfailure fingerprinthash forwardagent forwardx11 forwardx11trusted gssapiauthentication
	gssapidelegatecredentials hashknownhosts identitiesonly ipqos kbdinteractiveauthentication knownhostscommand
	localcommand localforward loglevel passwordauthentication permitlocalcommand remoteforward requesttty sendenv
	serveralivecountmax serveraliveinterval setenv stricthostkeychecking tcpkeepalive updatehostkeys visualhostkey`)

// optionNames has the usual spelling of the options that messages are likely to name.
var optionNames = strings.Fields(`
	AddressFamily BindAddress BindInterface CertificateFile Ciphers ControlPath GlobalKnownHostsFile HostKeyAlgorithms
	HostKeyAlias HostName IdentityAgent IdentityFile KexAlgorithms MACs Port PreferredAuthentications ProxyCommand
	ProxyJump PubkeyAcceptedAlgorithms PubkeyAcceptedKeyTypes PubkeyAuthentication RemoteCommand RequiredRSASize
	RevokedHostKeys SessionType User UserKnownHostsFile`)

func spellOption(option string) string {
	if i := slices.IndexFunc(optionNames, func(name string) bool { return strings.EqualFold(name, option) }); i >= 0 {
		return optionNames[i]
	}
	return option
}

// usesDropIn reports whether the drop-in's section for the destination applies. That section adds this
// node's key, and no other file can take an IdentityFile away.
func (s comparison) usesDropIn() bool {
	return slices.Contains(s.got["identityfile"], s.want.first("identityfile"))
}

// judge returns the reason why the login would fail, or else the options that only a login can judge.
// If the drop-in does not apply, the caller must have established that HostName is the cause.
func (s comparison) judge() (reason string, uncertainties []string) {
	if !s.usesDropIn() {
		return fmt.Sprintf("HostName is %.100q, which is no name or address of a node, so ssh does not use the cluster's key and host keys",
			s.got.first("hostname")), nil
	}

	var reasons []string
	for _, option := range lists.AppendNew(slices.Sorted(maps.Keys(s.got)), slices.Sorted(maps.Keys(s.want))...) {
		if slices.Equal(s.got[option], s.want[option]) {
			continue
		}

		switch verdict, why := s.judgeOption(option); verdict {
		case breaking:
			reasons = append(reasons, fmt.Sprintf("%s is %.100q%s", spellOption(option), s.got.first(option), why))
		case uncertain:
			uncertainties = append(uncertainties, option)
		}
	}
	return strings.Join(reasons, "; "), uncertainties
}

// judgeOption returns the effect of an option whose value differs from the drop-in's. For a breaking
// option, why continues the sentence "OPTION is VALUE".
//
// Any option could be left to a test login. The common causes of failure are decided here, because
// sshguard and fail2ban count failed logins against this node.
func (s comparison) judgeOption(option string) (verdict effect, why string) {
	got, want := s.got.first(option), s.want.first(option)
	instead := " instead of " + cmp.Or(want, "none")
	list := strings.Split(got, ",")

	switch option {
	case "user", "remotecommand", "sessiontype":
		return breaking, instead
	case "proxyjump": // nodes accept this node's key only from its own addresses
		return breaking, instead
	case "pubkeyauthentication":
		return breakIf(got == "false" || got == "no"), instead
	case "preferredauthentications":
		return breakIf(!slices.Contains(list, "publickey")), ", without publickey"
	case "pubkeyacceptedalgorithms", "pubkeyacceptedkeytypes":
		return breakIf(!allowsAnyKey(list, s.client.Keys)), ", without the type of this node's key"
	case "identityagent":
		return breakIf(want != ""), instead
	case "controlpath":
		return breakIf(s.lacksControlDirectory()), ", in a directory that does not exist"

	case "hostkeyalgorithms":
		if allowsAnyKey(list, s.to.HostKeys) {
			return harmless, ""
		}
		if !strings.Contains(got, "-cert-") { // a host certificate could be trusted through @cert-authority
			return breaking, ", without the type of any host key of the node"
		}
	case "identityfile":
		if got == want { // root's other keys come later, and cannot use up sshd's MaxAuthTries
			return harmless, ""
		}
	case "hostkeyalias":
		if s.acceptsUnknownHosts() {
			return harmless, ""
		}
	case "userknownhostsfile", "globalknownhostsfile":
		if s.acceptsUnknownHosts() || s.listsFile("userknownhostsfile", s.want.first("userknownhostsfile")) ||
			s.listsFile("globalknownhostsfile", s.client.Paths.RosterHosts()) {
			return harmless, ""
		}
	}

	if slices.Contains(harmlessOptions, option) {
		return harmless, ""
	}
	return uncertain, ""
}

func breakIf(breaks bool) effect {
	if breaks {
		return breaking
	}
	return harmless
}

// allowsAnyKey reports whether one of keys can be used with one of the given signature algorithms.
func allowsAnyKey(allowed []string, keys []cluster.SSHKey) bool {
	usable := algorithms(keys)
	return slices.ContainsFunc(allowed, func(a string) bool { return slices.Contains(usable, a) }) ||
		(slices.Contains(allowed, ssh.KeyAlgoRSA) && slices.Contains(usable, ssh.KeyAlgoRSASHA512))
}

// acceptsUnknownHosts reports whether root's ssh logs in to a host whose key it does not find.
func (s comparison) acceptsUnknownHosts() bool {
	return slices.Contains([]string{"false", "accept-new"}, s.got.first("stricthostkeychecking"))
}

// listsFile reports whether root's value of option, a list of known_hosts files, includes path.
func (s comparison) listsFile(option, path string) bool {
	return strings.Contains(" "+s.got.first(option)+" ", " "+path+" ")
}

// lacksControlDirectory reports whether ssh would fail to create its control socket. Only directories
// below root's home are examined, because noded has its own /tmp, and cannot see /run/user.
func (s comparison) lacksControlDirectory() bool {
	dir := filepath.Dir(s.got.first("controlpath"))
	isInHome := strings.HasPrefix(dir, s.client.Home+"/") && !strings.Contains(dir, "%")
	return s.got.first("controlmaster") != "false" && isInHome && atomicfile.Missing(dir)
}
