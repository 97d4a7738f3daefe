package noded

import (
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"rolekey/candmap"
	"rolekey/noded/hookstest"
	"rolekey/rpc"
)

// TestG4NoMapWaitsForAHook: a node acknowledges the map that deposes the master
// while a script of that master hangs, and the script is killed.
func TestG4NoMapWaitsForAHook(t *testing.T) {
	t.Parallel()
	w, _ := founded(t)
	second := newHost(t)
	core, logs := observer.New(zap.ErrorLevel)
	second.cfg.Log = zap.New(zapcore.NewTee(second.cfg.Log.Core(), core))
	second.masterd.start()
	second.up()
	if _, err := second.join(w.token(second.name)); err != nil {
		t.Fatal(err)
	}
	w.promote(second, false)
	to := second.member().id.Node
	w.mustPush(to)
	dir, alive, proof := hookstest.Dir(t, second.cfg.Paths), hookstest.NewLife(t), filepath.Join(t.TempDir(), "ran")
	hookstest.Script(t, filepath.Join(dir, "hangs"), `exec 3>`+alive.Path+`; echo began >&3; /bin/sleep 1000`)
	hookstest.Script(t, filepath.Join(dir, "later"), `echo >`+proof)
	ended := make(chan error, 1)
	go func() { ended <- w.call(to, rpc.MethodHooks, "", hookstest.PreModify, new(rpc.HooksReply)) }()
	alive.Begun()
	w.next(func(m *candmap.Map) { m.Master = to })
	ack := w.mustPush(to)
	if logs.FilterMessage(logCallsOutlive).Len() > 0 {
		t.Error("the acknowledgement waited for the script as long as it may")
	}
	if ack.Version != w.at() || len(ack.Faults) > 0 {
		t.Errorf("ack %+v", ack)
	}
	if err := <-ended; err == nil {
		t.Error("the hooks of the deposed master succeeded")
	}
	alive.Ended()
	if _, err := os.Stat(proof); err == nil {
		t.Error("a script started after the master was deposed")
	}
}
