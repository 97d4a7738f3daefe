package access

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/rpc"
)

// TestG4RefusalByOtherSourceExpires counts the offers of a key for one routine report a minute.
func TestG4RefusalByOtherSourceExpires(t *testing.T) {
	key := cluster.SSHKey{Type: "ssh-ed25519", Blob: []byte("key")}
	for hasOtherSource, want := range map[bool]int{false: 1, true: 3} {
		synctest.Test(t, func(t *testing.T) {
			offered := 0
			refuse := func(context.Context, []cluster.SSHKey) outcome {
				offered++
				return outcome{offers: []rpc.KeyOffer{{Key: key.Fingerprint(), Refused: true}}}
			}

			var o Offers
			for range 10 {
				o.updateAnswers(t.Context(), RevokedKeys{People: []cluster.SSHKey{key}, HasOtherSource: hasOtherSource}, rpc.AccessQuery{}, refuse)
				time.Sleep(time.Minute)
			}
			if offered != want {
				t.Errorf("other source %t: got %d offers, want %d", hasOtherSource, offered, want)
			}
		})
	}
}
