package ops

import (
	"rolekey/cluster"
	"rolekey/internal/settings"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// MakePatch returns the change of the state that a request asks for.
func MakePatch(s *state.State, m wire.ClusterModify) (state.ParamsPatch, error) {
	key, err := ResolveSSHKeySpec(s, m.SSHKeyType, m.SSHKeyBits)
	patch := state.ParamsPatch{SSHKey: key, MasterAddress: m.MasterAddress, NoMasterAddress: m.NoMasterAddress}
	settings.Copy(&patch, &m)
	return patch, err
}

// ResolveSSHKeySpec returns the requested kind of SSH key; nil if none is requested. Bits without
// a type belong to the present type. The present type without bits keeps its bits.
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
