package machines

import "testing"

// AwaitRecordedSession waits until noded has stored the logind session of a login with the public key in
// the given file. Waiting for the key alone is not enough, because noded may store it before sshd has
// opened the session.
func (m *Machine) AwaitRecordedSession(t testing.TB, keyFile string) {
	t.Helper()
	m.Await(t, `grep -o '{[^{}]*"session":"[^{}]*}' /var/lib/rolekey/node/logins.json |
		grep -F "$(ssh-keygen -lf `+keyFile+` | cut -d' ' -f2)"`)
}
