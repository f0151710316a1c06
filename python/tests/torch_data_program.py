"""Trains on each kind of data, for torch_data_test.py. As a script, it runs with faults."""

import random
import sys

import hemiola.torch
import torch
from framework_faults import hash_of, interrupt_job, kill_first_at, note
from jobs import wait_for_join_requests
from torch.utils.data import IterableDataset, RandomSampler

EXAMPLES = 203  # 51 steps, of which the last is short
EPOCHS = 3


class Shuffled(IterableDataset):
    """Has no state, and draws from a global generator while it is read."""

    def __iter__(self):
        left = list(range(EXAMPLES))
        while left:
            yield left.pop(random.randrange(len(left)))


class Resumable(IterableDataset):
    """Carries its state into the next pass, which has another order."""

    def __init__(self, count=EXAMPLES):
        self.count, self.state, self.reads = count, {"passes": 0, "next": 0}, 0

    def __iter__(self):
        while self.state["next"] < self.count:
            self.state["next"] += 1
            self.reads += 1
            yield (self.state["next"] - 1 + 7 * self.state["passes"]) % self.count
        self.state = {"passes": self.state["passes"] + 1, "next": 0}

    def state_dict(self):
        return self.state

    def load_state_dict(self, state):
        self.state = state


def train(before_step=lambda run: None, in_micro_batch=lambda run: None):
    """Returns how often the examples have counted, and a hash that depends on their order."""
    torch.manual_seed(0)
    model = torch.nn.ParameterDict({"counts": torch.zeros(EXAMPLES), "mean": torch.zeros(())})
    optimizer = torch.optim.SGD(model.parameters(), lr=1)
    with hemiola.torch.join(model, optimizer) as run:
        numbers = range(EXAMPLES)
        loaders = [run.loader(Resumable(), 4, 1), run.loader(Shuffled(), 4, 1, steps=34),
                   run.loader(numbers, 4, 1, sampler=RandomSampler(numbers), steps=17)]
        for _ in run.epochs(EPOCHS):  # of 102 steps
            for loader in loaders:
                for step in loader:
                    before_step(run)
                    noise = torch.rand(())
                    for x in step:
                        in_micro_batch(run)
                        error = model["mean"] - x * noise * torch.rand(())
                        (error.square() / 1000 - model["counts"][x] * step.examples).backward()
                    optimizer.step()
        return [model["counts"].unique().tolist(), hash_of(model.parameters())]


def kill_leaders(run):
    for first_step in (36, 160):
        if run.is_leader and run.steps_done >= first_step:
            kill_first_at(f"kill_{first_step}")


def admit_and_stop(run):
    if run.steps_done in (45, 170):
        kill_leaders(run)  # in case the leader has had no micro-batch
        wait_for_join_requests(1 if run.steps_done == 45 else 2)
    if run.steps_done == 240 and run.is_leader:
        interrupt_job()


if __name__ == "__main__":
    note("results", train(admit_and_stop, kill_leaders) if sys.argv[1:] else train())
