package access

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/noded/sshdtest"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// TestSlowSSHDGetsOneConnection: sshd answers after the proof's time limit. The next report has that answer.
func TestSlowSSHDGetsOneConnection(t *testing.T) {
	slack.Set(time.Minute)
	defer slack.Set(0)
	key, valid := sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey()), sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())
	for isAccepted, allows := range map[bool]cluster.SSHKey{false: valid, true: key} {
		at := sshdtest.Mock(t, sshdtest.NewKey(t), sshdtest.Only(allows), nil)
		proof, expire := context.WithCancel(t.Context())
		reported := make(chan struct{})
		var connections atomic.Int32
		slow := target{name: "slow", user: "root", listValid: func() []cluster.SSHKey { return []cluster.SSHKey{valid} }}
		slow.connect = func(ctx context.Context) (net.Conn, error) {
			connections.Add(1)
			expire()
			select {
			case <-reported:
			case <-ctx.Done():
			}
			return new(net.Dialer).DialContext(ctx, "tcp", at.String())
		}
		var o Offers
		lost := RevokedKeys{People: []cluster.SSHKey{key}}
		got, gaps := o.updateAnswers(proof, lost, proveKeys(lost.People...), offerTo(&o, slow))
		if got[0].Refused || got[0].AcceptedBy != "" || len(gaps) != 1 {
			t.Errorf("before the answer: %+v, not checked %+v", got, gaps)
		}
		ended := o.backlog
		if close(reported); ended == nil {
			t.Fatal("the connection was closed")
		}
		if <-ended; connections.Load() != 1 {
			t.Errorf("%d connections", connections.Load())
		}
		got, gaps = o.updateAnswers(proof, lost, routine, offerTo(&o, slow)) // it has no time for a connection
		if got[0].Refused == isAccepted || (got[0].AcceptedBy != "") != isAccepted || (len(gaps) > 0) != isAccepted {
			t.Errorf("accepted is %t, but the report has %+v, not checked %+v", isAccepted, got, gaps)
		}
	}
}

func offerTo(o *Offers, t target) offerFunc {
	return func(ctx context.Context, due []cluster.SSHKey) outcome {
		return o.offerKeys(ctx, targetList{targets: []target{t}}, due)
	}
}

// TestHungSSHDKeepsOneConnection: connections to a hung sshd neither delay a report nor use up its MaxStartups.
func TestHungSSHDKeepsOneConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Offers
		var open atomic.Int32
		hung := target{name: "hung", connect: func(context.Context) (net.Conn, error) {
			client, server := net.Pipe()
			open.Add(1)
			go func() {
				defer open.Add(-1)
				buf := make([]byte, 4096)
				_, _ = server.Read(buf)
				for _, err := server.Write([]byte("SSH-2.0-hung\r\n")); err == nil; {
					_, err = server.Read(buf)
				}
			}()
			return client, nil
		}}
		lost := RevokedKeys{People: []cluster.SSHKey{sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())}}
		for range 3 {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), offerTime)
			got, gaps := o.updateAnswers(ctx, lost, proveKeys(lost.People...), offerTo(&o, hung))
			cancel()
			if synctest.Wait(); got[0].Refused || len(gaps) != 1 || time.Since(began) != offerTime || open.Load() != 1 {
				t.Errorf("after %s: %+v, not checked %+v, %d open connections", time.Since(began), got, gaps, open.Load())
			}
		}
		time.Sleep(lateAnswerTime) // why-sleep: virtual time
		if open.Load() != 0 {
			t.Error("a connection stays open")
		}
	})
}

// TestLateFailureHidesNoLaterProof: a connection hangs, sshd is repaired, and the next round has all answers.
func TestLateFailureHidesNoLaterProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Offers
		lost := RevokedKeys{People: []cluster.SSHKey{sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())}}
		hung := target{name: "hung", connect: func(ctx context.Context) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		ctx, cancel := context.WithTimeout(t.Context(), offerTime)
		defer cancel()
		o.updateAnswers(ctx, lost, proveKeys(lost.People...), offerTo(&o, hung))
		repaired := func(context.Context, []cluster.SSHKey) outcome {
			return outcome{offers: []rpc.KeyOffer{{Key: lost.People[0].Fingerprint(), Refused: true}}}
		}
		for _, again := range []bool{true, false} {
			began := time.Now()
			if got, gaps := o.updateAnswers(t.Context(), lost, rpc.AccessQuery{Again: again}, repaired); !got[0].Refused || len(gaps) > 0 || time.Since(began) > 0 {
				t.Errorf("after %s: %+v, not checked %+v", time.Since(began), got, gaps)
			}
			time.Sleep(2 * lateAnswerTime) // why-sleep: virtual time
		}
	})
}
