package candmap

import "rolekey/cluster"

// FollowPayload is like FollowChain, but starts from a map payload without signatures. That payload
// must come from a trusted source. FollowPayload returns the newest verifiable successor in envs, or an
// error if envs contains no valid successor.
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
