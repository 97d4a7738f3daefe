"""Sets modify_ssh_setup through Ganeti's library, for which Ganeti has no command.

Arguments: LIBRARY MARKER true|false|undo

MARKER exists while this script may have drained the job queue. It holds the time of Ganeti's
drain file, so that a later drain by an administrator is not undone. An error is one line on
standard output. Of Ganeti's exceptions it has only the type, because they can quote secrets.
"""

import os
import signal
import sys
import time

LIBRARY, MARKER, ACTION = sys.argv[1:]
PARENT = os.getppid()
JOB_PATIENCE = 240  # seconds, for all waiting together
SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)


class Refusal(Exception):
    """An error whose text can be shown."""


def stop_script(*_):
    ignore_signals()
    raise Refusal("interrupted")


def ignore_signals():
    for number in SIGNALS:
        signal.signal(number, signal.SIG_IGN)


def read_drain_time():
    try:
        return str(os.stat(pathutils.JOB_QUEUE_DRAIN_FILE).st_mtime_ns)
    except FileNotFoundError:
        return ""


def write_marker(text):
    with open(MARKER + ".new", "w") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    os.rename(MARKER + ".new", MARKER)
    folder = os.open(os.path.dirname(MARKER), os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def drain_queue():
    if not read_drain_time():
        write_marker("")
        luxi.Client().SetQueueDrainFlag(True)
        write_marker(read_drain_time())


def undo_drain():
    if not os.path.exists(MARKER):
        return
    with open(MARKER) as file:
        ours = file.read()
    if read_drain_time() and ours in ("", read_drain_time()):
        luxi.Client().SetQueueDrainFlag(False)
    os.remove(MARKER)


def await_jobs(deadline):
    client = luxi.Client()
    while True:
        jobs = client.QueryJobs(None, ["id", "status"])
        busy = [str(job[0]) for job in jobs if job and job[1] not in constants.JOBS_FINALIZED]
        if not busy:
            return
        if time.monotonic() > deadline:
            raise Refusal("Ganeti's jobs %s have not ended; wait for them or cancel them" % ", ".join(busy[:10]))
        if os.getppid() != PARENT:
            raise Refusal("interrupted")
        time.sleep(0.2)


def store_flag(value):
    lock = livelock.LiveLock("rolekey")
    try:
        store = config.GetConfig(None, lock)
        settings = store.GetClusterInfo()
        settings.modify_ssh_setup = value
        store.Update(settings, lambda message: None)
    finally:
        lock.close()


def set_flag(value):
    # A drained queue refuses the jobs that a running job submits, so those end first.
    deadline = time.monotonic() + JOB_PATIENCE
    await_jobs(deadline)
    try:
        drain_queue()
        await_jobs(deadline)
        store_flag(value)
    finally:
        ignore_signals()
        undo_drain()


try:
    for number in SIGNALS:
        signal.signal(number, stop_script)
    sys.path.insert(0, LIBRARY)
    from ganeti import config, constants, luxi, pathutils
    from ganeti.utils import livelock

    undo_drain()
    if ACTION != "undo":
        set_flag(ACTION == "true")
except Refusal as refusal:
    print(refusal)
    sys.exit(1)
except Exception as error:
    print("Ganeti's library failed with %s; check that this node is Ganeti's master and that its daemons run" % type(error).__name__)
    sys.exit(1)
