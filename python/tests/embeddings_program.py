"""A click model for embeddings_test.py, with a scheduler that raises if it is stepped too often.

usage: embeddings_program.py EPOCHS [kill]
"""

import json
import os
import signal
import sys
from pathlib import Path

import hemiola.torch
import torch
from jobs import wait_for_join_requests
from torch import nn
from torch.nn.functional import binary_cross_entropy_with_logits as log_loss

BATCH_SIZE, STEPS, MAX_EPOCHS = 120, 130, 4
NAME = Path(__file__).stem  # as `hemiola run` names the job


def clicks(count, seed):
    """Each of three ids has an effect on the label."""
    generator = torch.Generator().manual_seed(seed)
    numbers = torch.randint(300, (count, 3), generator=generator)
    odds = (numbers % 7 - 3).sum(dim=1) / 2
    labels = (torch.rand(count, generator=generator) < odds.sigmoid()).float()
    return torch.utils.data.TensorDataset(numbers * -(2**53 + 1), labels)


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.first = hemiola.torch.Embedding("first", 4, init=hemiola.normal(0.1))
        self.others = hemiola.torch.EmbeddingBag("others", 4, mode="sum", init=hemiola.normal(0.1))
        self.top = nn.Sequential(nn.BatchNorm1d(8), nn.Linear(8, 1))

    def forward(self, ids):
        return self.top(torch.cat([self.first(ids[:, 0]), self.others(ids[:, 1:])], 1)).squeeze(1)


@torch.no_grad()
def predictions_of(model):
    """Half of these ids are unknown."""
    return model(torch.arange(600).view(-1, 3) * -(2**53 + 1)).tolist()


def train(epochs, kills=False, **options):
    """With `kills`, node 0 fails in the second epoch, and its replacement trains in the third."""
    is_replacement = kills and os.environ["HEMIOLA_RESTARTS"] != "0"
    will_be_killed = kills and os.environ["HEMIOLA_NODE"] == "0" and not is_replacement
    torch.manual_seed(0)
    model = Model()
    optimizer = torch.optim.Adam(model.parameters())
    scheduler = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.02, MAX_EPOCHS * STEPS)
    with hemiola.torch.join(model, optimizer, state=[scheduler], name=NAME, seed=5,
                            **options) as run:
        loader = run.loader(clicks(BATCH_SIZE * STEPS, seed=1), BATCH_SIZE)
        for epoch in run.epochs(epochs):
            model.train()
            assert epoch == 0 or optimizer.state, "a new process gets the leader's state"
            for step in loader:
                assert epoch * STEPS <= step.number < (epoch + 1) * STEPS
                for ids, labels in step:
                    log_loss(model(ids), labels).backward()
                optimizer.step()
                scheduler.step()
                if will_be_killed and step.number >= STEPS:
                    os.kill(os.getpid(), signal.SIGKILL)
            if will_be_killed and epoch == 1:  # the others have taken all blocks
                os.kill(os.getpid(), signal.SIGKILL)
            if kills and epoch == 1:
                wait_for_join_requests(1)
            assert scheduler.last_epoch == run.steps_done == (epoch + 1) * STEPS
            model.eval()
            run.log(log_loss=run.mean(log_loss(model(ids), labels)
                                      for ids, labels in run.shard(clicks(20_000, seed=2), 2000)))
            run.once(lambda: Path("predictions.json").write_text(json.dumps(predictions_of(model))))
    return run.history[-1]["log_loss"] if run.history else None


if __name__ == "__main__":
    train(int(sys.argv[1]), kills="kill" in sys.argv)
