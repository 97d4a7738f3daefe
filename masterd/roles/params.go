package roles

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/internal/report/finding"
	"rolekey/masterd/state"
)

const rootChangesHint = "On the master, as root, gnt-cluster modify changes them"

// CheckParams validates a request to change the cluster's parameters. If rapi is true, the request came
// over the remote API, and may make only the changes that each setting's declaration permits for remote
// callers. Other changes could let a remote user give root keys to any machine, or take over any
// address on the network.
func CheckParams(s *state.State, c state.ParamsPatch, rapi bool) error {
	changed := settings.ListChanged(&c)
	next := s.Params.Patch(c)
	if len(changed) == 0 {
		return refuse(WrongInput, "Please pass at least one modification")
	}
	if c.MasterAddress != nil && c.NoMasterAddress {
		return refuse(WrongInput, "Can't set and remove the cluster address at the same time")
	}

	for _, setting := range changed {
		if err := setting.Check(settings.ReadOrDefault(setting, &next)); err != nil {
			return refuse(WrongInput, "%v", err)
		}
	}
	if rapi {
		if err := checkRemoteChange(s, changed, next); err != nil {
			return err
		}
	}

	if s.Lock.On && c.SSHKeyStorage != nil && *c.SSHKeyStorage != cluster.StorageAgent {
		return refuse(WrongState, "The master candidates lock their data, so their SSH keys stay in memory").
			withHint("gnt-cluster modify --autolock=no makes their disks readable")
	}
	if level := settings.FindLevel(&c); level > max(s.FeatureLevel, 1) {
		return refuse(WrongState, "Changing these settings needs feature level %d, but the cluster has level %d", level, s.FeatureLevel).
			withHint("Upgrade rolekey on all nodes; gnt-cluster info shows the level")
	}

	if c.MinRSABits != nil {
		if err := checkMinRSABits(s, *c.MinRSABits); err != nil {
			return err
		}
	}
	if is(c.SSHSetup, false) {
		return checkSSHSetupOff(s)
	}
	return nil
}

// checkRemoteChange refuses the changes that a caller of the remote API may not make.
func checkRemoteChange(s *state.State, changed []*settings.Setting, next state.Params) error {
	var forbidden []string
	raises := next.CandidatePoolSize > s.Params.CandidatePoolSize && !MayPromote(s, true)
	for _, setting := range changed {
		switch setting.RAPI {
		case settings.MayChange:
		case settings.MayLower:
			raises = raises || settings.ReadOrDefault(setting, &next).Number > settings.ReadOrDefault(setting, &s.Params).Number
		default:
			forbidden = append(forbidden, setting.Member)
		}
	}

	if len(forbidden) > 0 {
		return refuse(WrongState, "%s cannot be changed over RAPI", strings.Join(forbidden, ", ")).withHint(rootChangesHint)
	}
	if raises {
		return refuse(WrongState, "Over RAPI, leases cannot be made longer; and if RAPI may not promote nodes, the candidate pool cannot be made larger").
			withHint(rootChangesHint)
	}
	return nil
}

// checkMinRSABits refuses the given minimum RSA key size if the size is out of range, or if an
// administrator has a shorter RSA key.
func checkMinRSABits(s *state.State, least int) error {
	if err := settings.MinRSABits.Check(settings.Value{Number: int64(least)}); err != nil {
		return refuse(WrongInput, "%v", err)
	}

	var names []string
	for _, a := range s.Admins {
		if slices.ContainsFunc(a.SSH, func(k cluster.SSHKey) bool { return isShortRSA(k, least) }) {
			names = append(names, a.Name)
		}
	}

	if len(names) == 0 {
		return nil
	}
	return refuse(WrongState, "These administrators have RSA keys of fewer than %d bits: %s", least, strings.Join(names, ", ")).
		withHint("Replace the keys first: gnt-cluster admin modify %s --add-ssh-key FILE --remove-ssh-key FINGERPRINT", names[0])
}

// ListReachWarnings warns if the given new parameters disable SSH access between nodes while no
// administrator can log in to all nodes.
func ListReachWarnings(s *state.State, next state.Params, now time.Time) []Message {
	if CanAnybodyLogIn(s, now) || !next.SSHSetup || next.SSHReach != cluster.ReachNone || s.Params.SSHReach == cluster.ReachNone {
		return nil
	}
	return []Message{makeWarning("no-login", nil, "No administrator can log in to all nodes, so only keys that Rolekey does not manage will open them",
		finding.RunInCluster("gnt-cluster admin add NAME --ssh-key FILE").WithCondition("to add one"))}
}

// checkSSHSetupOff checks whether Rolekey may stop managing the root account's SSH files. It returns an
// error if any administrator has SSH keys, because the nodes would remove those keys.
func checkSSHSetupOff(s *state.State) error {
	var names []string
	for _, a := range s.Admins {
		if len(a.SSH) > 0 {
			names = append(names, a.Name)
		}
	}

	if len(names) == 0 {
		return nil
	}
	return refuse(WrongState, "These administrators log in with SSH keys, which the nodes would remove: %s", strings.Join(names, ", ")).
		withHint("To keep their access, first add what gnt-cluster admin export --authorized-keys prints to root's "+
			"authorized_keys on the nodes. Then remove their keys: "+
			"gnt-cluster admin modify %s --remove-ssh-key all --yes-do-it", names[0])
}

// ParamsNotices compares the old and the new cluster parameters, and returns messages for the job's log
// about the security effects of the change.
func ParamsNotices(old, next state.Params) []Message {
	var out []Message
	for _, s := range settings.ListIn(settings.InParams) {
		v := settings.ReadOrDefault(s, &next)
		if v == settings.ReadOrDefault(s, &old) {
			continue
		}
		if text, ok := s.Warnings[v.Word]; ok {
			out = append(out, makeWarning("risky-setting", nil, text))
		}
		if text, ok := s.Notes[v.Word]; ok {
			out = append(out, info("%s", text))
		}
	}

	if bits := next.LeastRSABits(); bits < min(old.LeastRSABits(), cluster.DefaultMinRSABits) {
		out = append(out, makeWarning("risky-setting", nil,
			fmt.Sprintf("Administrators can have RSA keys of only %d bits, which are weaker than all other keys that the cluster accepts", bits)))
	}
	return append(out, sshNotices(old, next)...)
}

// sshNotices returns messages about how a change of parameters affects the candidates' SSH keys. It
// covers the effects that depend on a combination of settings.
func sshNotices(old, next state.Params) []Message {
	var out []Message
	shared := next.SSHSetup && next.SSHKeyMode == cluster.KeyShared
	if shared && (old.SSHKeyMode != next.SSHKeyMode || !old.SSHSetup) {
		out = append(out, makeWarning("risky-setting", nil,
			"All master candidates will have the same SSH key. A former candidate's copy works until the key is replaced, "+
				"which happens at every loss of the role, unless --no-rotate forbids it"))
	}
	if shared && next.SSHReach == cluster.ReachMaster && (old.SSHReach != next.SSHReach || old.SSHKeyMode != next.SSHKeyMode) {
		out = append(out, makeWarning("risky-setting", nil, "With a shared key, nodes can distinguish the master from other candidates only by its addresses"))
	}

	inMemory := next.SSHSetup && next.SSHKeyStorage == cluster.StorageAgent
	if inMemory && (old.SSHKeyStorage != next.SSHKeyStorage || !old.SSHSetup) {
		out = append(out, info("Keys will be only in noded's memory: after a restart of its noded, a candidate has no key until the master gives it a new one"))
	}
	return out
}
