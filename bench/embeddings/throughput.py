#!/usr/bin/env python3
"""How many examples per second does the click model train on two processes, compared with TorchRec?

usage: bench/embeddings/throughput.py [--examples N]    on an idle machine with two free cores

It needs a Python with Hemiola, torch 2.14, fbgemm-gpu-cpu 1.9 and torchrec 1.9. All three jobs
(Hemiola on one and on two processes, TorchRec on two) train the model of examples/pytorch/clicks.py
with one thread per process, the same batch size for the whole job, and data that are in memory. The
first epoch creates the rows, and the wall time of the second is measured.

TorchRec gets a table for each feature, with AdaGrad. Its planner decides where each is placed, and
may copy small ones to both processes. Its ids are mapped to row numbers beforehand, which is not
timed. Hemiola runs with its defaults, so it also keeps a backup of every row on the other process.
TorchRec's steps are synchronous, whereas each of Hemiola's processes takes steps of its own and may
read stale values (docs/python/embeddings.md). The quality of the models is not compared.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import torch
from click_job import BATCH_SIZE, ClickModel, GeneratedClicks, log_loss

DIM, ROW_RATE, DENSE_RATE = 16, 0.02, 0.003


def clicks(examples: int) -> tuple[torch.Tensor, ...]:
    return GeneratedClicks(examples).__getitems__(list(range(examples)))


def train_with_hemiola(examples: int) -> None:
    import hemiola.torch
    dataset, model = torch.utils.data.TensorDataset(*clicks(examples)), ClickModel(DIM)
    optimizer = torch.optim.Adam(model.parameters(), lr=DENSE_RATE)
    with hemiola.torch.join(model, optimizer, quiet=True,
                            settings={"checkpoint.every": "none"}) as run:
        loader = run.loader(dataset, BATCH_SIZE)
        for _ in run.epochs(2):
            began = time.perf_counter()
            for step in loader:
                for counts, ids, labels in step:
                    log_loss(model(counts, ids), labels).backward()
                optimizer.step()
            seconds = time.perf_counter() - began
        run.once(lambda: Path("seconds").write_text(str(seconds)))


class TorchRecEmbedding(torch.nn.Module):
    """Takes the place of the model's embedding."""

    def __init__(self, rows: list[int]) -> None:
        import torchrec
        super().__init__()
        self.names = [f"f{feature}" for feature in range(len(rows))]
        self.bags = torchrec.EmbeddingBagCollection(device=torch.device("meta"), tables=[
            torchrec.EmbeddingBagConfig(name=name, embedding_dim=DIM, num_embeddings=count,
                                        feature_names=[name])
            for name, count in zip(self.names, rows)])

    def forward(self, ids: torch.Tensor) -> torch.Tensor:
        import torchrec
        features = torchrec.KeyedJaggedTensor(self.names, ids.T.flatten(),
                                              lengths=torch.ones(ids.numel(), dtype=torch.int32))
        return self.bags(features).values().view(*ids.shape, DIM)


def train_with_torchrec(examples: int) -> None:
    from torch.distributed.optim import _apply_optimizer_in_backward
    from torchrec.distributed import DistributedModelParallel
    torch.distributed.init_process_group("gloo")
    rank, processes = torch.distributed.get_rank(), torch.distributed.get_world_size()
    counts, raw_ids, labels = clicks(examples)
    ids = torch.stack([column.unique(return_inverse=True)[1] for column in raw_ids.T], dim=1)
    model = ClickModel(DIM)
    model.categories = TorchRecEmbedding((ids.amax(dim=0) + 1).tolist())
    _apply_optimizer_in_backward(torch.optim.Adagrad, model.categories.parameters(),
                                 {"lr": ROW_RATE})
    optimizer = torch.optim.Adam([*model.bottom.parameters(), *model.top.parameters()], DENSE_RATE)
    sharded = DistributedModelParallel(model, device=torch.device("cpu"))
    for _ in range(2):
        torch.distributed.barrier()
        began = time.perf_counter()
        for batch in torch.randperm(examples).split(BATCH_SIZE):
            own = batch.chunk(processes)[rank]
            log_loss(sharded(counts[own], ids[own]), labels[own]).backward()
            optimizer.step()
            optimizer.zero_grad()
        seconds = time.perf_counter() - began
    if rank == 0:
        Path("seconds").write_text(str(seconds))
    torch.distributed.destroy_process_group()


def examples_per_second(launcher: list[str], system: str, examples: int) -> float:
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([sys.executable, "-m", *launcher, Path(__file__).resolve(), "--examples",
                        str(examples), "--system", system], cwd=folder, check=True,
                       env=os.environ | {"OMP_NUM_THREADS": "1"})
        return examples / float(Path(folder, "seconds").read_text())


def main() -> int:
    systems = {"hemiola": train_with_hemiola, "torchrec": train_with_torchrec}
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--examples", type=int, default=200 * BATCH_SIZE)
    parser.add_argument("--system", choices=systems, help="run as one process of a job")
    arguments = parser.parse_args()
    examples = max(1, arguments.examples // BATCH_SIZE) * BATCH_SIZE
    if arguments.system:
        torch.manual_seed(0)
        systems[arguments.system](examples)
        return 0
    one, two = (examples_per_second(["hemiola", "run", "-n", nodes, sys.executable], "hemiola",
                                    examples) for nodes in "12")
    peer = examples_per_second(["torch.distributed.run", "--standalone", "--nproc-per-node=2"],
                               "torchrec", examples)
    print(f"examples per second: Hemiola {one:.0f} on one process and {two:.0f} on two, TorchRec "
          f"{peer:.0f} on two")
    print(f"RESULT click_speed_over_torchrec {two / peer:.2f} ratio >=1.5")
    print(f"RESULT click_speed_over_one_process {two / one:.2f} ratio >=1.6")
    return 0 if two >= 1.5 * peer and two >= 1.6 * one else 1


if __name__ == "__main__":
    sys.exit(main())
