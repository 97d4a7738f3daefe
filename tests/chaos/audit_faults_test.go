package chaos

import (
	"fmt"
	"slices"
	"strings"
)

const (
	nodedUnit   = "rolekey-noded"
	masterdUnit = "rolekey-masterd"
	bothUnits   = nodedUnit + " " + masterdUnit

	restartJournald = "systemctl reset-failed systemd-journald; systemctl restart systemd-journald"
)

// harm says what a setback or a blow may do to a node's record.
type harm struct {
	isFault         bool // it may cause a finding
	logins          bool // it may destroy the record of logins
	changes         bool // it may destroy the node's copy of the changes
	isRetrospective bool // it also affects the time before its episode
}

var (
	harmless   = harm{}
	disturbing = harm{isFault: true}
	blinding   = harm{isFault: true, logins: true}
	erasing    = harm{isFault: true, logins: true, changes: true, isRetrospective: true}

	// After a crash, the journal still has the logins. masterd may not have written its last changes.
	crashing = harm{isFault: true, changes: true}
)

// setback is a state of one node that lasts for an episode. begin and end are shell commands.
type setback struct {
	name       string
	harm       harm
	stops      string // the unit that is stopped meanwhile, if any
	begin, end string
}

func newStop(name, unit, before string, h harm) *setback {
	return &setback{name: name, harm: h, stops: unit, begin: before + "systemctl stop " + unit, end: "systemctl start " + unit}
}

// newSetting returns a setback that lasts while a file has the given lines. apply makes a daemon read the file.
func newSetting(name string, h harm, file, lines, apply string) *setback {
	return &setback{
		name:  name,
		harm:  h,
		begin: fmt.Sprintf("printf '%s\\n' | install -D -m 644 /dev/stdin %s && %s", lines, file, apply),
		end:   fmt.Sprintf("rm %s && %s", file, apply),
	}
}

var (
	stoppedNoded   = newStop("noded is stopped", nodedUnit, "", harmless)
	stoppedMasterd = newStop("masterd is stopped", masterdUnit, "", harmless)
	deadNoded      = newStop("noded is dead", nodedUnit, "systemctl kill -s KILL "+nodedUnit+"; ", disturbing)

	volatileJournal = newSetting("the journal is volatile", disturbing,
		"/etc/systemd/journald.conf.d/storage.conf", `[Journal]\nStorage=volatile`, restartJournald+" && journalctl --flush")
	droppingJournal = newSetting("the journal stores only warnings", blinding,
		"/etc/systemd/journald.conf.d/level.conf", `[Journal]\nMaxLevelStore=warning`, restartJournald)
	silentSSHD = newSetting("sshd logs only errors", blinding,
		"/etc/ssh/sshd_config.d/05-level.conf", "LogLevel ERROR", "systemctl reset-failed ssh; systemctl restart ssh")

	fullDisk = &setback{
		name:  "the log's disk is full",
		harm:  disturbing,
		begin: "! cat /dev/zero >" + logFolder + "/filler",
		end:   "rm " + logFolder + "/filler",
	}

	// An episode has at most one setback of each group.
	setbackGroups = [][]*setback{
		{volatileJournal, volatileJournal, droppingJournal, silentSSHD},
		{fullDisk},
		{stoppedNoded, stoppedNoded, deadNoded, stoppedMasterd},
	}
)

// blow is what happens to a node, or to the cluster, in the middle of an episode.
type blow struct {
	name   string
	harm   harm
	strike func(s *auditSite, node int)

	endsDaemons bool // the daemons lose the lines that wait in their memory
	boots       bool // the node loses a volatile journal
	needsHealth bool // the episode has no setback
}

func newCommandBlow(name string, h harm, command string) *blow {
	return &blow{name: name, harm: h, strike: func(s *auditSite, node int) { s.nodes[node].Must(s.t, command) }}
}

var (
	noBlow         = newCommandBlow("nothing else happens", harmless, "true")
	journalRestart = newCommandBlow("journald restarts", disturbing, restartJournald)
	journalLoss    = newCommandBlow("the journal is deleted", blinding, "rm -f {/var,/run}/log/journal/*/*; "+restartJournald)
	journalVacuum  = newCommandBlow("the journal is vacuumed", blinding, "journalctl -q --rotate --vacuum-size=1")

	// masterd may not create its log, so root does that.
	logLoss  = newCommandBlow("the present logs are deleted", erasing, "rm "+logFolder+"/*-audit.log; systemd-tmpfiles --create rolekey.conf")
	logsLoss = newCommandBlow("all logs are deleted", erasing, "rm "+logFolder+"/*-audit.log*; systemd-tmpfiles --create rolekey.conf")

	rotation     = &blow{name: "the logs are rotated", strike: (*auditSite).rotateLogs}
	cleanRestart = &blow{name: "the daemons restart", strike: (*auditSite).restartDaemons, endsDaemons: true}
	daemonKill   = &blow{name: "the daemons are killed", harm: crashing, strike: (*auditSite).killDaemons, endsDaemons: true}
	cleanReboot  = &blow{name: "it reboots", strike: (*auditSite).reboot, endsDaemons: true, boots: true}
	powerCut     = &blow{name: "its power is cut", harm: crashing, strike: (*auditSite).cutPower, endsDaemons: true, boots: true}

	verifyRun    = &blow{name: "verify runs", strike: (*auditSite).runVerify, needsHealth: true}
	roleSwap     = &blow{name: "two roles change", strike: func(s *auditSite, _ int) { s.swapRoles() }, needsHealth: true}
	handover     = &blow{name: "the master changes", strike: func(s *auditSite, _ int) { s.failOver() }, needsHealth: true}
	nodeRemoval  = &blow{name: "it is removed and added", harm: erasing, strike: (*auditSite).removeAndAdd, needsHealth: true}
	reinstall    = &blow{name: "it is installed again", harm: erasing, strike: (*auditSite).reinstall, needsHealth: true}
	totalRestore = &blow{name: "the cluster is restored", strike: (*auditSite).restoreCluster, needsHealth: true}

	calmBlows = []*blow{verifyRun, roleSwap, cleanRestart, handover, rotation, cleanReboot}
	allBlows  = slices.Concat(calmBlows, []*blow{
		noBlow, journalRestart, journalLoss, journalVacuum, logLoss, logsLoss, daemonKill, powerCut, nodeRemoval, reinstall, totalRestore,
	})
)

// rotateLogs rotates twice, so that a file is also compressed. On a full disk, logrotate may fail.
func (s *auditSite) rotateLogs(node int) {
	const rotate = "logrotate -f /etc/logrotate.d/rolekey || [ -e " + logFolder + "/filler ]"
	s.nodes[node].Must(s.t, rotate)
	s.logInAsPerson(node, 1)
	s.nodes[node].Must(s.t, rotate)
}

func (s *auditSite) restartDaemons(node int) {
	s.nodes[node].Must(s.t, "systemctl try-restart "+bothUnits)
}

// killDaemons kills the daemons that run, logs in, and waits until systemd has started them again.
func (s *auditSite) killDaemons(node int) {
	units := slices.DeleteFunc(strings.Fields(bothUnits), func(unit string) bool {
		_, isStopped := s.stopped[unit]
		return isStopped
	})

	s.nodes[node].Must(s.t, "systemctl kill -s KILL "+strings.Join(units, " "))
	s.logInAsPerson(node, 1)
	for _, unit := range units {
		s.nodes[node].Await(s.t, "systemctl is-active "+unit)
	}
}

func (s *auditSite) reboot(node int) {
	s.nodes[node].Reboot(s.t)
	clear(s.stopped)
}

// cutPower first lets journald store what it has received, because nobody could record a login whose line
// never left the socket.
func (s *auditSite) cutPower(node int) {
	s.nodes[node].Must(s.t, "journalctl --sync")
	s.nodes[node].CutPower(s.t)
	clear(s.stopped)
}

// runVerify accepts findings of verify, because the unmanaged key and earlier faults may cause some.
func (s *auditSite) runVerify(int) {
	r := siteRunner.RunCommand(s.t, s.nodes[s.master], "gnt-cluster verify")
	s.logf("verify: exit code %d", r.Code)
}

func (s *auditSite) failOver() {
	next := s.pickFollower()
	s.mustOnMaster("gnt-cluster master-failover --to " + formatNode(next))
	s.master = next
	s.awaitIdle()
}

// removeAndAdd searches while the node is removed. The machine then joins as a new node, with its old logs.
func (s *auditSite) removeAndAdd(node int) {
	if node == s.master {
		s.failOver()
	}

	s.mustOnMaster("gnt-node remove " + formatNode(node))
	s.nodes[node].Must(s.t, "noded leave --yes-do-it --delete-admin-keys")
	s.awaitIdle()
	s.judgeSearch("")

	s.joinNode(node, "")
	s.awaitIdle()
}

// reinstall replaces the disk of a running node, which may be the master.
func (s *auditSite) reinstall(node int) {
	s.nodes[node].ReplaceDisk(s.t)
	s.awaitMaster()
	s.installPackage(node)
	s.joinNode(node, "--readd")
	s.awaitIdle()
}

// restoreCluster follows the runbook for the loss of all candidates, with a backup that lacks the last change.
// Each candidate either loses its disk, or leaves the cluster and keeps its logs.
func (s *auditSite) restoreCluster(int) {
	backup := s.mustOnMaster("gnt-cluster backup - --recipient /dev/stdin", s.desk.Must(s.t, "cat "+ownerName+".pub"))
	s.addTags()
	s.awaitIdle()

	candidates := s.listCandidates()
	for _, node := range candidates {
		s.nodes[node].Must(s.t, "systemctl stop "+masterdUnit)
	}
	for _, node := range candidates {
		s.loseCandidate(node)
	}

	s.master = pick(s.dice, candidates)
	m := s.nodes[s.master]
	m.Must(s.t, "mkdir -p /run/recovery && tar -x -C /run/recovery", s.desk.Must(s.t, "tar -c recovery.age "+ownerName))
	m.Must(s.t, "tar -x -C /run/recovery", s.nodes[s.regular].Must(s.t, "tar -c -C /var/lib/rolekey map/current.json map/chain map/roster"))
	s.mustOnMaster("cd /run/recovery && gnt-cluster restore - --recovery-key recovery.age --identity "+ownerName+
		" --maps map --yes-do-it --node-name "+formatNode(s.master), backup)
	m.Must(s.t, "rm -r /run/recovery")

	for _, node := range candidates {
		if node != s.master {
			s.joinNode(node, "--readd")
		}
	}
	s.awaitIdle()
}

func (s *auditSite) loseCandidate(node int) {
	if s.dice.IntN(2) == 0 {
		s.recordHarm(node, "it leaves for a restore", crashing)
		s.nodes[node].Must(s.t, "systemctl start "+masterdUnit+" && noded leave --yes-do-it")
		return
	}

	s.recordHarm(node, "its disk is lost before a restore", erasing)
	s.nodes[node].ReplaceDisk(s.t)
	s.installPackage(node)
}
