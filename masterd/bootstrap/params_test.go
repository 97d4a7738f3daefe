package bootstrap

import (
	"testing"

	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/cluster/settings/settingstest"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

func TestInitRequestBecomesParams(t *testing.T) {
	settingstest.RunEach(t, settings.InInit, func(t *testing.T, s *settings.Setting, v settings.Value) {
		p := makeParams(settingstest.Make[rpc.InitRequest](t, s, v))
		settingstest.Want(t, s, &p, v)
	})
}

func TestDefaultsOfInit(t *testing.T) {
	want := state.DefaultParams
	want.SSHKeyType, want.SSHKeyStorage = "ed25519", cluster.StorageFile
	r := rpc.InitRequest{CandidatePoolSize: 5, LeaseSeconds: 120, SSHLeaseSeconds: 86400, SSHSetup: true, SSHAuthorize: cluster.AuthorizeFile}
	if got := makeParams(r); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}
