// Package chaos lets several clients change a cluster at random while random faults happen, and
// records what they see. Package judge, which knows nothing of Rolekey, then says whether the
// cluster kept its promises.
//
// A Plan describes a run: clients, faults and the seed of all choices. Two runners carry it out.
// TestVirtual uses tests/harness/vcluster: real daemons in virtual time, thousands of steps a minute.
// TestMachines uses tests/harness/lab: nodes that are like separate machines, with a real sshd.
//
// A Script is a sequence of events about the removal of people, such as an offline node or a recovery.
// After each event, Play reads the list of remaining access and tries the revoked credentials.
// TestRemovalsVirtual and TestRemovalsMachines play random scripts in the same two worlds.
// TestScopesVirtual and TestScopesMachines do that with scripts about people who are root on some nodes only.
// TestRemovalsSystemd removes people who have other ways to root on Debian 13, such as tmux or a second sshd.
// TestRemovalsPlanted leaves such a way open during random events, and judges what all outputs say of it.
// TestAudit keeps its own list of logins and changes during faults, and compares it with gnt-cluster audit.
package chaos
