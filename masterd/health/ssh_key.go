package health

import "rolekey/masterd/state"

// ExplainsMissingSSHKey reports whether m, the condition of a candidate's masterd, is the reason why the
// candidate lacks the SSH key that the map lists. Status and verify then report only masterd, because no
// repair of the key can work.
//
// Under autolock, a candidate loses its SSH key at each reboot, and gets a new one only while its masterd
// works. It does not matter why masterd has stopped.
func (m Masterd) ExplainsMissingSSHKey(s *state.State) bool {
	return s.Lock.On && m == MasterdSilent
}
