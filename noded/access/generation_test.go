package access

import (
	"context"
	"testing"

	"rolekey/cluster"
	"rolekey/noded/sshd"
	"rolekey/rpc"
)

func TestRefusalEndsWithSSHDsConfiguration(t *testing.T) {
	key := cluster.SSHKey{Type: "ssh-ed25519", Blob: []byte("key")}
	offered := 0
	refuse := func(context.Context, []cluster.SSHKey) outcome {
		offered++
		return outcome{offers: []rpc.KeyOffer{{Key: key.Fingerprint(), Refused: true}}}
	}

	var o Offers
	for _, answer := range []int{1, 1, 2, 2} {
		o.followSSHD((&sshd.Settings{Answer: answer}).ReadGeneration())
		o.updateAnswers(t.Context(), RevokedKeys{People: []cluster.SSHKey{key}}, rpc.AccessQuery{}, refuse)
		if offered != answer {
			t.Fatalf("with configuration %d: got %d offers, want one for each configuration", answer, offered)
		}
	}
}
