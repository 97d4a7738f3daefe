package candmap

import "rolekey/cluster"

// FollowPayload is FollowChain from a map of which the caller has only the payload, from a
// trusted source. It returns the newest map that the envelopes lead to, or an error if they
// lead to none.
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
