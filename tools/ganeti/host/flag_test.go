package host

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

const (
	drainPath  = "/var/lib/ganeti/queue/drain"
	markerPath = "/var/lib/rolekey/ganeti/drained"
)

// fakeLibrary stands in for Ganeti's. It notes what happens in the file "events", and runs the Python in
// the file "fault" when the flag is stored. A job runs at every other query.
var fakeLibrary = map[string]string{
	"__init__.py":       "import os\nos.chdir(os.path.dirname(__file__) + '/../../../..')\ndef note(text):\n    print(text, file=open('events', 'a'))\n",
	"constants.py":      "JOBS_FINALIZED = {'success'}\n",
	"pathutils.py":      "JOB_QUEUE_DRAIN_FILE = '." + drainPath + "'\n",
	"utils/__init__.py": "",
	"utils/livelock.py": "class LiveLock:\n    def __init__(self, name): pass\n    def close(self): pass\n",
	"luxi.py": `import os
from ganeti import note, pathutils
class Client:
    busy = False
    def SetQueueDrainFlag(self, drain):
        note("drain" if drain else "undrain")
        open(pathutils.JOB_QUEUE_DRAIN_FILE, "w").close() if drain else os.remove(pathutils.JOB_QUEUE_DRAIN_FILE)
    def QueryJobs(self, ids, fields):
        self.busy = not self.busy
        note("busy" if self.busy else "idle")
        return [[1, "success"], None, [2, "running" if self.busy else "success"]]
`,
	"config.py": `import json, os, signal, sys, types
from ganeti import note
class GetConfig:
    def __init__(self, job, lock): pass
    def GetClusterInfo(self): return types.SimpleNamespace()
    def Update(self, settings, feedback):
        exec(open("fault").read())
        note("store")
        data = json.load(open("var/lib/ganeti/config.data"))
        data["cluster"]["modify_ssh_setup"] = settings.modify_ssh_setup
        with open("var/lib/ganeti/config.data", "w") as file: json.dump(data, file)
`,
}

const killScript = "os.kill(os.getpid(), signal.SIGKILL)"

func newFlagMachine(t *testing.T, fault string) testMachine {
	t.Parallel()
	python, err := exec.LookPath("python3")
	if err != nil {
		suite.ReportMissing(t, "%v", err)
	}
	m := newMachine(t)
	for name, text := range fakeLibrary {
		m.write(ganetiLibrary+"/ganeti/"+name, text)
	}
	m.writeScript("/usr/bin/python3", "#!/bin/sh\nexec "+python+" \"$@\"\n")
	m.write("/var/lib/ganeti/queue/version", "1\n")
	m.write("/fault", fault)
	m.writeConfig(true)
	return m
}

func (m testMachine) expectEvents(want string) {
	m.t.Helper()
	if got := strings.Join(strings.Fields(m.read("/events")), " "); got != want || m.exists(markerPath) {
		m.t.Fatalf("events %q, want %q; marker: %t", got, want, m.exists(markerPath))
	}
}

func TestFlagIsSetWhileNoJobRuns(t *testing.T) {
	m := newFlagMachine(t, "assert os.path.exists('"+timerUnit+"')")
	for range 2 {
		must(t, m.SetModifySSHSetup(t.Context(), false))
		m.expectEvents("busy idle drain busy idle store undrain")
	}
	if cfg, err := m.ReadConfig(t.Context()); err != nil || cfg.ModifySSHSetup || m.exists(timerUnit) {
		t.Errorf("%+v, %v; timer: %t", cfg, err, m.exists(timerUnit))
	}
}

func TestAdministratorsDrainStays(t *testing.T) {
	m := newFlagMachine(t, "")
	m.write(drainPath, "")
	must(t, m.SetModifySSHSetup(t.Context(), false))
	m.expectEvents("busy idle busy idle store")
}

func TestDrainMeanwhileStays(t *testing.T) {
	m := newFlagMachine(t, "os.utime('."+drainPath+"', (1, 1))")
	must(t, m.SetModifySSHSetup(t.Context(), false))
	m.expectEvents("busy idle drain busy idle store")
}

func TestFailureOpensQueueAndHidesSecrets(t *testing.T) {
	m := newFlagMachine(t, "print('s3cr3t', file=sys.stderr); raise KeyError('s3cr3t')")
	err := m.SetModifySSHSetup(t.Context(), false)
	if expectError(t, err, "KeyError"); strings.Contains(err.Error(), "s3cr3t") {
		t.Error(err)
	}
	m.expectEvents("busy idle drain busy idle undrain")
}

func TestSignalOpensQueue(t *testing.T) {
	m := newFlagMachine(t, "signal.raise_signal(signal.SIGTERM)")
	expectError(t, m.SetModifySSHSetup(t.Context(), false), "interrupted")
	m.expectEvents("busy idle drain busy idle undrain")
}

func TestTimerOpensQueueAfterKill(t *testing.T) {
	m := newFlagMachine(t, killScript)
	expectError(t, m.SetModifySSHSetup(t.Context(), false), "queue undrain")
	lock, err := m.tryLock(drainLock)
	must(t, err)
	if must(t, m.UndoDrain(t.Context())); !m.exists(drainPath) || !m.exists(timerUnit) {
		t.Fatal("the queue was opened under a running call, or the timer is off")
	}
	releaseLock(lock)
	must(t, m.UndoDrain(t.Context()))
	m.expectEvents("busy idle drain busy idle undrain")
}

func TestNextRunOpensQueueAfterKill(t *testing.T) {
	m := newFlagMachine(t, killScript)
	expectError(t, m.SetModifySSHSetup(t.Context(), false), "killed")
	m.writeConfig(false) // as if the kill had come a moment later
	must(t, m.SetModifySSHSetup(t.Context(), false))
	m.expectEvents("busy idle drain busy idle undrain")
}

func TestFlagNeedsKnownMaster(t *testing.T) {
	m := newFlagMachine(t, "")
	m.write("/var/lib/ganeti/ssconf_master_node", "node2.example.com\n")
	expectError(t, m.SetModifySSHSetup(t.Context(), false), "Ganeti's master is node2")
	must(t, os.Remove(m.layout.In(ganetiLibrary+"/ganeti/_constants.py")))
	expectError(t, m.SetModifySSHSetup(t.Context(), false), "version of Ganeti is not known")
	m.expectEvents("")
}
