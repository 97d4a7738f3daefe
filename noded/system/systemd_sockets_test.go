package system

import "testing"

func TestOmitVariables(t *testing.T) {
	for _, c := range []struct {
		command, rest string
		lacksValue    bool
	}{
		{"sshd -D -o AuthorizedKeysCommandUser ec2 $SSHD_OPTS", "sshd -D -o AuthorizedKeysCommandUser ec2", false},
		{"sshd -f ${FILE} -D", "sshd -f -D", true},
		{"sshd -oAuthorizedKeysFile=${KEYS}", "sshd", true},
	} {
		if rest, lacksValue := omitVariables(c.command); rest != c.rest || lacksValue != c.lacksValue {
			t.Errorf("%+v: %q, %t", c, rest, lacksValue)
		}
	}
}
