"""Applies the manifests as they are shipped, disturbs their pods, and checks that they finish.

usage: cluster.sh python3 drill.py [built_in] [pytorch]
"""
import json
import secrets
import subprocess
import sys
import time
from pathlib import Path

LAUNCH = Path(__file__).resolve().parents[2] / "examples/launch"
BEGAN = time.monotonic()

JOB_FILE = """
data = {{examples = 200_000, users = 400, items = 300}}
model = {{kind = "mf", dim = 4}}
train = {{epochs = {epochs}}}
cluster = {{admit = "all"}}
"""


def kubectl(*args, given=None):
    return subprocess.run(["kubectl", *args], input=json.dumps(given), text=True, check=True,
                          stdout=subprocess.PIPE).stdout


def apply(kind, name, **fields):
    kubectl("apply", "-f-",
            given={"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields})


def say(text):
    print(f"{time.monotonic() - BEGAN:4.0f} s  {text}", flush=True)


def wait_until(condition):
    deadline = time.monotonic() + 240
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(1)


def json_lines(path):
    lines = path.read_text().split("\n")[:-1] if path.exists() else []
    return [json.loads(line) for line in lines]


class Job:
    """One of a manifest's two Kubernetes Jobs."""

    def __init__(self, name):
        self.name = name

    def pods(self, phase="Running"):
        """Their names, ordered by index."""
        names = kubectl("get", "pods", f"-ljob-name={self.name}",
                        f"--field-selector=status.phase={phase}",
                        "-ojsonpath={.items[*].metadata.name}").split()
        return sorted(names, key=lambda name: int(name.split("-")[-2]))

    def delete_first_pod(self):
        pod = self.pods()[0]
        say(f"deleting {pod}")
        kubectl("delete", "pod", pod)

    def evict_first_pod(self):
        pod = self.pods()[0]
        say(f"evicting {pod}")
        kubectl("create", "--raw", f"/api/v1/namespaces/default/pods/{pod}/eviction", "-f-",
                given={"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}})

    def kill_first_pod(self):
        pod = self.pods()[0]
        say(f"killing {pod}")
        url = kubectl("get", "pod", pod, "-ojsonpath={.status.containerStatuses[0].containerID}")
        subprocess.run(["ctr", "-n", "k8s.io", "tasks", "kill", "--all", "--signal=SIGKILL",
                        url.removeprefix("containerd://")], check=True)

    def scale(self, pods):
        say(f"scaling {self.name} to {pods}")
        kubectl("patch", "job", self.name, "-p", json.dumps({"spec": {"parallelism": pods}}))

    def wait_for_completion(self):
        kubectl("wait", "--for=condition=Complete", "--timeout=240s", f"job/{self.name}")
        say(f"{self.name} is complete")


class Training:
    """An applied manifest, which is observed through the launcher's volume."""

    def __init__(self, manifest, prefix):
        self.launcher, self.workers = Job(f"{prefix}-launcher"), Job(f"{prefix}-workers")
        self.volume = Path("/var/volumes", prefix)
        self.events_seen = 0
        apply("PersistentVolume", prefix,
              spec={"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"],
                    "hostPath": {"path": str(self.volume), "type": "DirectoryOrCreate"}})
        say(f"applying {manifest}")
        kubectl("apply", "-f", LAUNCH / manifest)

    def events(self, kind=None):
        return [event for event in json_lines(self.volume / "events.jsonl")
                if kind in (None, event["event"])]

    def wait_for(self, condition):
        """Returns the next event that meets the condition."""
        def found():
            for event in self.events()[self.events_seen:]:
                self.events_seen += 1
                if condition(event):
                    return True
            return False

        wait_until(found)
        return self.events()[self.events_seen - 1]

    def wait_for_nodes(self, nodes, left=0):
        self.wait_for(lambda event: event["event"] in ("run_started", "nodes_changed") and
                      (event["nodes"], event.get("nodes_left", 0)) == (nodes, left))
        epoch = self.wait_for(lambda event: event["event"] == "epoch_finished")["epoch"]
        say(f"{nodes} nodes have finished epoch {epoch}")

    def disturb(self):
        self.wait_for_nodes(4)
        self.workers.delete_first_pod()
        self.wait_for_nodes(4, left=1)
        self.workers.evict_first_pod()
        self.wait_for_nodes(4, left=2)
        self.launcher.kill_first_pod()
        self.workers.scale(5)
        self.wait_for_nodes(5, left=2)
        self.workers.scale(2)
        self.wait_for_nodes(2, left=5)
        self.launcher.delete_first_pod()
        self.wait_for_nodes(2)
        assert self.events("run_started")[-1]["resumed_from"]

    def finish(self, epochs):
        """Returns the run's folder."""
        self.launcher.wait_for_completion()
        self.workers.wait_for_completion()
        run, = self.volume.glob("runs/*/[0-9]*")
        summary = json.loads((run / "summary.json").read_text())
        assert not self.events("run_finished")[-1]["ended_early"]
        assert [epoch["epoch"] for epoch in summary["epochs"]] == list(range(1, epochs + 1))
        assert len({epoch["samples"] for epoch in summary["epochs"]}) == 1
        assert not any(event["nodes_lost"] for event in self.events("nodes_changed"))
        assert (run / "report.html").exists()
        print(kubectl("logs", "--tail=8", *self.launcher.pods("Succeeded")))
        return run


def built_in():
    # The job has no end until it has been disturbed, so its pods get little processor time.
    apply("LimitRange", "slow",
          spec={"limits": [{"type": "Container", "default": {"cpu": "100m"}}]})
    apply("ConfigMap", "hemiola", data={"job.toml": JOB_FILE.format(epochs=100_000)})
    training = Training("kubernetes.yaml", "hemiola")
    training.disturb()
    training.launcher.scale(0)
    wait_until(lambda: not training.launcher.pods())
    kubectl("delete", "limitrange", "slow")
    epochs = training.events("epoch_finished")[-1]["epoch"] + 20
    apply("ConfigMap", "hemiola", data={"job.toml": JOB_FILE.format(epochs=epochs)})
    training.launcher.scale(1)
    assert (training.finish(epochs) / "model").is_dir()


def pytorch():
    training = Training("python-kubernetes.yaml", "train")
    training.disturb()
    apply("Service", "hurry", spec={"ports": [{"port": 1}]})
    weights, = training.finish(epochs=300).rglob("weights.safetensors")
    apply("Pod", "solo", spec={
        "restartPolicy": "Never",
        "containers": [{"name": "solo", "image": "my-training:1", "workingDir": "/solo",
                        "env": [{"name": "OMP_NUM_THREADS", "value": "1"}],
                        "volumeMounts": [{"name": "solo", "mountPath": "/solo"}]}],
        "volumes": [{"name": "solo", "hostPath": {"path": "/var/volumes/solo"}}]})
    kubectl("wait", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=240s", "pod/solo")
    assert weights.read_bytes() == Path("/var/volumes/solo/weights.safetensors").read_bytes()
    say("the weights have the bits of a solo run")


def main():
    drills = {"built_in": built_in, "pytorch": pytorch}
    apply("Secret", "hemiola", stringData={"token": secrets.token_hex(32) + "\n"})
    try:
        for name in sys.argv[1:] or drills:
            drills[name]()
    finally:
        print(kubectl("get", "jobs,pods"))
    say("passed")


if __name__ == "__main__":
    main()
