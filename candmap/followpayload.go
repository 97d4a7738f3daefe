package candmap

import "rolekey/cluster"

// FollowPayload is like FollowChain, but starts from a map payload without signatures, which the caller
// must have from a trusted source. It returns the newest map of envs that can be verified from there,
// or an error if there is no such newer map.
func FollowPayload(trusted []byte, envs []Envelope) (*Verified, error) {
	m, err := DecodeMap(trusted)
	if err != nil {
		return nil, err
	}
	newest, taken, err := FollowChain(newVerified(m, MapEnvelope(trusted), nil), envs)
	switch {
	case len(taken) > 0:
		return newest, nil
	case err != nil:
		return nil, err
	}
	return nil, cluster.Errorf(cluster.CodeMapOlder, "verify map: none is newer than %s", m.At())
}
