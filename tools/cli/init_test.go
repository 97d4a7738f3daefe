package cli

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/rapitest"
	"rolekey/rpc"
	"rolekey/tools/cli/clitest"
)

func TestInit(t *testing.T) {
	m := newMachine(t)
	m.b = rapitest.New(t, 1)
	m.serveNoded(rpc.LocalStatusReply{State: "none"})
	m.serveMasterd()
	recipients := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(recipients, []byte("# mine\n"+clitest.SSHKey+" me\n\n"+clitest.AgeKey+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := m.run(Cluster, "init", "lab.test", "--node-name", "node1.lab.test", "--address", "10.77.0.1", "--recovery-recipient", "@"+recipients,
		"--recovery-recipient", clitest.AgeKey2, "-C", "3", "--map-lease", "3s", "--people-lease", "14d", "--ssh-lease", "90m", "--map-policy", "best_effort", "--ssh-reach", "master", "--failover-by", "master", "--no-ssh-setup", "--ssh-authorize", "command",
		"--master-netdev", "eth0", "--master-ip", "10.77.0.9/24", "--ssh-key-type", "ecdsa", "--ssh-key-mode", "shared", "--ssh-key-storage", "agent")
	if r.code != ExitOK || r.out != "" || !strings.Contains(r.err, "/root/recovery") {
		t.Fatalf("%+v", r)
	}
	got, err := json.Marshal(m.inits[0])
	if err != nil {
		t.Fatal(err)
	}
	const want = `{"cluster":"lab.test","node":"node1.lab.test","addresses":["10.77.0.1"],"recovery_recipient":["` + clitest.SSHKey + `","` + clitest.AgeKey + `","` + clitest.AgeKey2 + `"],` +
		`"no_recovery_key":false,"candidate_pool_size":3,"lease_seconds":3,"ssh_lease_seconds":5400,"policy":"best_effort","ssh_reach":"master","ssh_setup":false,` +
		`"ssh_authorize":"command","ssh_key_mode":"shared","ssh_key_type":"ecdsa","ssh_key_bits":256,"ssh_key_storage":"agent","people_lease_seconds":1209600,"failover_by":"master","master_address":{"address":"10.77.0.9/24","netdev":"eth0"}}`
	if string(got) != want {
		t.Errorf("request %s\nwant    %s", got, want)
	}
	var reply rpc.InitReply
	m.wantJSON(&reply, Cluster, "init", "LAB.test.", "--node-name", "NUC-1", "--no-recovery-key", "--json")
	if d := m.inits[1]; d.Node != "nuc-1" || d.Cluster != "lab.test" || reply.Version.Version != 1 || d.LeaseSeconds != 120 || d.SSHLeaseSeconds != 86400 || d.CandidatePoolSize != 5 || !d.SSHSetup || !d.NoRecoveryKey || d.MasterAddress != nil || d.FailoverBy != "" {
		t.Errorf("defaults: %+v, %+v", d, reply)
	}
}

// Init returns only when the new master is ready.
func TestInitWaitsForTheMaster(t *testing.T) {
	m := newMachine(t)
	m.b = rapitest.New(t, 1)
	m.b.Fail(nil, cluster.Errorf(cluster.CodeNoQuorum, "no master yet"))
	m.serveNoded(rpc.LocalStatusReply{State: "none"})
	asked := make(chan struct{}, 1000)
	h := rapi.New(m.b, m.b.Now)
	rapitest.ServeUnix(t, m.at.MasterdSock(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r)
		asked <- struct{}{}
	}))
	done := make(chan result, 1)
	go func() {
		done <- m.run(Cluster, "init", "lab.test", "--node-name", "node1.lab.test", "--no-recovery-key")
	}()
	<-asked
	<-asked
	select {
	case r := <-done:
		t.Fatalf("returned before there was a master: %+v", r)
	default:
	}
	m.b.Fail(nil, nil)
	if r := <-done; r.code != ExitOK {
		t.Errorf("%+v", r)
	}
}

func TestInitRefusals(t *testing.T) {
	m := master(t, 1)
	m.serveNoded(rpc.LocalStatusReply{State: "none"})
	init := func(more ...string) []string {
		return append([]string{"init", "lab.test", "--node-name", "node1.lab.test"}, more...)
	}
	m.fail(ExitFailed, "key that stays with the team", Cluster, init()...)
	m.fail(ExitFailed, "Say who can save the cluster", Cluster, init("--no-recovery-key", "--recovery-recipient", "age1x")...)
	m.fail(ExitFailed, "whole seconds", Cluster, init("--no-recovery-key", "--map-lease", "1500ms")...)
	m.fail(ExitFailed, "policy", Cluster, init("--no-recovery-key", "--map-policy", "lax")...)
	m.fail(ExitFailed, "together", Cluster, init("--no-recovery-key", "--master-ip", "10.77.0.9")...)
	m.fail(ExitFailed, `--ssh-reach "all": want candidates, master or none`, Cluster, init("--no-recovery-key", "--ssh-reach", "all")...)
	m.fail(ExitFailed, "--recovery-recipient /nosuch: no such file", Cluster, init("--recovery-recipient", "@/nosuch")...)
	m.fail(ExitFailed, "An argument is missing\nusage: gnt-cluster init NAME", Cluster, "init")
	if len(m.inits) != 0 {
		t.Errorf("noded was asked: %+v", m.inits)
	}
	m.initErr = cluster.Errorf(cluster.CodeUnavailable, "masterd does not run on this node").WithHint("start it")
	m.fail(ExitFailed, "masterd does not run on this node\nhint: start it\n", Cluster, init("--no-recovery-key")...)
	m.initErr = cluster.Errorf(cluster.CodeConflict, "this node already belongs to a cluster").WithHint("noded leave")
	m.fail(ExitFailed, "error type: wrong_state, error details:\nthis node already belongs to a cluster\nhint: noded leave\n", Cluster, init("--no-recovery-key")...)
}
