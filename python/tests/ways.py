"""The ways of starting a job, each with its real tools, on the machines of network.py.

Each runs three nodes of fleet_program.py, and no machine sees the disk of another.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import COMMAND, ROOT, wait_until
from fleets import ENVIRONMENT, PORT, Fleet, exit_codes
from jobs import TIMEOUT_S
from network import needs

NODES, STOPPED = 3, 130


class Way(Fleet):
    ends_with_any_agent = False
    code_of_stop = STOPPED

    def __init__(self, network, mode, *settings):
        super().__init__(network.public("launcher"), mode)
        self.words = ["--events=events", "checkpoint.every=2 epochs", *settings, *self._program]
        self.others = []  # the processes beside the launcher that the user has started
        self.prepare(network)

    def prepare(self, network):
        self.hosts = [network.public(name) for name in "ab"]

    def spawn(self, machine, *command):
        with open(f"{machine.name}.log", "a") as log:
            return subprocess.Popen([*machine.enter, *command], stdin=subprocess.DEVNULL,
                                    stdout=log, stderr=log,
                                    env=ENVIRONMENT | {"HEMIOLA_TOKEN": self.token})

    def command(self, *options):
        """The arguments of `hemiola`, which are the same for every attempt."""
        return ["run", *options, "--out=run", "--resume=auto", *self.words]

    def begin(self):
        raise NotImplementedError

    def request_stop(self):
        self.launcher.terminate()

    def begin_again(self):
        """Waits for the end of this attempt, begins the next one, and returns the exit code."""
        code, *_ = exit_codes(self.launcher, *self.others)
        self.begin()
        return code


class Local(Way):
    def prepare(self, network):
        pass

    def begin(self):
        self.launcher = self.start(self.home, *self.command(f"-n{NODES}"))


class Listen(Way):
    def begin(self):
        self.launcher = self.start(self.home, *self.command(f"--listen={PORT}"))
        self.others = [self.join(host) for host in self.hosts]


class Ssh(Way):
    def prepare(self, network):
        needs("ssh", "sshd", "ssh-keygen")
        self.hosts = [network.public(name) for name in "abc"]
        key = Path("key").absolute()
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
        for host in self.hosts:
            host.shell(f"mkdir /run/sshd; {shutil.which('sshd')} -f /dev/null -h {key} "
                       f"-o AuthorizedKeysFile={key}.pub -o StrictModes=no -o UsePAM=yes "
                       "-o SetEnv=TMPDIR=/run")
            wait_until(lambda host=host: host.shell("ss -Htln sport 22"))
        self._ssh = (f"ssh -F /dev/null -i {key} -o UserKnownHostsFile={key}.hosts "
                     "-o StrictHostKeyChecking=accept-new -o BatchMode=yes")

    def begin(self):
        hosts = ",".join(host.address for host in self.hosts)
        self.launcher = self.start(self.home,
                                   *self.command(f"--hosts={hosts}", f"--ssh={self._ssh}"))


class Torchrun(Way):
    code_of_stop = 1  # torchrun has no other code for an unfinished job

    def prepare(self, network):
        if not Path(sys.executable).with_name("torchrun").exists():
            pytest.skip("needs torchrun; install PyTorch")
        super().prepare(network)

    def begin(self):
        self.launcher, *self.others = [
            self.spawn(machine, Path(sys.executable).with_name("torchrun"), f"--nnodes={NODES}",
                       f"--node-rank={rank}", f"--master-addr={self.home.address}",
                       "-m", "hemiola", *self.command())
            for rank, machine in enumerate([self.home, *self.hosts])]


class Mpirun(Way):
    ends_with_any_agent = True

    def prepare(self, network):
        needs("mpirun")
        super().prepare(network)

    def begin(self):
        task = [*COMMAND, *self.command(f"--listen={self.home.address}:{PORT}")]
        tasks = [word for machine in (self.home, *self.hosts)
                 for word in (":", "-n", "1", *machine.enter, *task)]
        self.launcher = self.spawn(self.home, "mpirun", "--allow-run-as-root", "--oversubscribe",
                                   "--bind-to", "none", *tasks[1:])

    def request_stop(self):
        self.launcher.send_signal(signal.SIGUSR1)  # after SIGTERM, it waits only for a second


class Ray(Way):
    def prepare(self, network):
        if not (ray := Path(sys.executable).with_name("ray")).exists():
            pytest.skip("needs Ray; install hemiola[ray]")
        super().prepare(network)
        self._address = f"{self.home.address}:6379"
        for machine in self.home, *self.hosts:  # in turn, because each has only 30 s to start
            role = (["--head", "--include-dashboard=false"] if machine is self.home else
                    [f"--address={self._address}"])
            assert exit_codes(self.spawn(
                machine, "RAY_worker_niceness=0", ray, "start", *role, "--num-cpus=1",
                f"--node-ip-address={machine.address}", "--disable-usage-stats",
                "--object-store-memory=80000000")) == [0]

    def begin(self):
        self.launcher = self.spawn(self.home, f"RAY_ADDRESS={self._address}", *COMMAND,
                                   *self.command(f"-n{NODES}", "--on=ray"))


# As with the control groups of a usual cluster, a signal reaches all descendants of a task. A
# requeued job waits until its credentials have expired.
SLURM_CONF = """ClusterName=hemiola
SlurmctldHost=slurm(127.0.0.1)
SlurmUser=root
AuthType=auth/none
CredType=cred/none
AuthInfo=cred_expire=5
ProctrackType=proctrack/linuxproc
MpiDefault=none
StateSaveLocation=/run/state
SlurmdSpoolDir=/run/spool
SlurmdParameters=config_overrides
SchedulerParameters=sched_interval=1,batch_sched_delay=0
NodeName=slurm NodeAddr=127.0.0.1 CPUs=8
PartitionName=test Nodes=slurm Default=YES
"""


class SlurmJob:
    """It has the methods of subprocess.Popen that Fleet calls."""

    def __init__(self, call, *words):
        self._call = call
        self.id = call("sbatch", "--parsable", f"--ntasks={NODES}",
                       f"--output={Path('job.log').absolute()}",
                       ROOT / "examples/launch/slurm.sbatch", *words).strip()

    def fields(self):
        return dict(re.findall(r"(\w+)=(\S*)", self._call("scontrol", "show", "job", self.id)))

    def poll(self):
        fields = self.fields()
        is_over = fields["JobState"] in ("COMPLETED", "FAILED", "CANCELLED")
        return int(fields["ExitCode"].split(":")[0]) if is_over else None

    def wait(self, timeout):
        wait_until(lambda: self.poll() is not None, timeout)
        return self.poll()


class Slurm(Way):
    """The example's batch script on a private cluster. Its tasks share only the network."""

    code_of_stop = None  # the job does not end, because the script requeues it

    def prepare(self, network):
        needs("slurmctld", "slurmd", "sbatch")
        super().prepare(network)
        self.cluster = network.public("slurm")
        Path("slurm.conf").write_text(SLURM_CONF)
        Path("bin").mkdir()
        cases = "".join(f"{rank}) exec {shlex.join([*machine.enter_disk, *COMMAND])} \"$@\";;\n"
                        for rank, machine in enumerate([self.home, *self.hosts]))
        Path("bin/hemiola").write_text(f"#!/bin/sh\ncase $SLURM_PROCID in\n{cases}esac\n")
        Path("bin/hemiola").chmod(0o755)
        here = Path.cwd()
        self._variables = [f"SLURM_CONF={here}/slurm.conf", f"HOME={here}",
                           f"PATH={here}/bin:{os.environ['PATH']}"]
        self.cluster.shell("mkdir /run/state /run/spool")
        for daemon in "slurmctld", "slurmd":
            self.call(daemon, "-L", here / f"{daemon}.log")
        wait_until(lambda: "idle" in self.call("sinfo"))

    def call(self, *command):
        return subprocess.check_output([*self.cluster.enter, *self._variables, *command],
                                       env=ENVIRONMENT, text=True)

    def submit(self, *words):
        self.launcher = SlurmJob(self.call, *words)
        self.run = self.home.disk / f"runs/slurm-{self.launcher.id}"

    def begin(self):
        self.submit("run", *self.words)

    def request_stop(self):
        self.call("scancel", "--signal=TERM", self.launcher.id)  # as before the time limit

    def begin_again(self):
        wait_until(lambda: self.launcher.fields()["Restarts"] == "1", TIMEOUT_S)


WAYS = [Local, Listen, Ssh, Torchrun, Mpirun, Ray, Slurm]
