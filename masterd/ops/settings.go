package ops

import (
	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// MakePatch converts the request m into a patch of the cluster's settings.
func MakePatch(s *state.State, m wire.ClusterModify) (state.ParamsPatch, error) {
	key, err := ResolveSSHKeySpec(s, m.SSHKeyType, m.SSHKeyBits)
	patch := state.ParamsPatch{SSHKey: key, MasterAddress: m.MasterAddress, NoMasterAddress: m.NoMasterAddress}
	settings.Copy(&patch, &m)
	return patch, err
}

// ResolveSSHKeySpec returns the requested SSH key type and size, or nil if keyType and bits are both
// nil. A nil keyType means the cluster's current type. If bits is nil and the type does not change, the
// current size is kept.
func ResolveSSHKeySpec(s *state.State, keyType *string, bits *int) (*cluster.SSHKeySpec, error) {
	if keyType == nil && bits == nil {
		return nil, nil
	}

	spec := s.Params.SSH().KeySpec()
	if keyType != nil && *keyType != spec.Type {
		spec = cluster.SSHKeySpec{Type: *keyType}
	}
	if bits != nil {
		spec.Bits = *bits
	}

	spec, err := cluster.ParseSSHKeySpec(spec.Type, spec.Bits)
	if err != nil {
		return nil, Prereq(roles.WrongInput, "%v", err)
	}
	return &spec, nil
}
