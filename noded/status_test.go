package noded

import (
	"net/http"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

func TestStatusNamesTheCluster(t *testing.T) {
	t.Parallel()
	w, h := founded(t)
	for _, name := range []cluster.Name{"dev.example", "renamed.example"} {
		w.settle(candmap.Settings{Name: name}, func(*candmap.Map) {})
		w.mustPush(h.member().id.Node)
		var s rpc.StatusReply
		if err := h.local.Do(t.Context(), http.MethodGet, rpc.LocalStatus, nil, &s); err != nil {
			t.Fatal(err)
		}
		if s.ClusterName != name || s.State != "member" || s.Role != "master" || s.Master != h.name {
			t.Errorf("status %+v, want the master of %s", s, name)
		}
	}
}
