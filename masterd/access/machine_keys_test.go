package access

import (
	"testing"

	"rolekey/cluster"
	"rolekey/rpc"
)

func reportMachineKeyIn(accounts ...rpc.AccountKey) rpc.AccessReport {
	for i := range accounts {
		accounts[i].Key = makeFingerprint("machine")
	}
	return reportSearch(rpc.KeySearch{Accounts: accounts})
}

func TestMachineKeyCountsOnlyInPrivilegedAccounts(t *testing.T) {
	deploy := rpc.AccountKey{Account: "deploy", File: "/f", Privilege: "sudo"}
	backup := rpc.AccountKey{Account: "backup", File: "/f"}

	const entry = "node3 ssh-key node4 machine-key listed"
	w, _ := plantWay(t, cluster.FeatureLevel, reportMachineKeyIn(deploy, backup))
	w.report(3, reportMachineKeyIn(deploy))
	w.wantList(t, "also on the machine itself", entry)

	w.dismissAll()
	w.wantList(t, "dismissed", "")

	backup.Privilege = "sudo"
	w.report(4, reportMachineKeyIn(deploy, backup))
	w.wantList(t, "a second account gains sudo", entry)

	w.Promote(3)
	w.wantList(t, "promoted again", "")
}
