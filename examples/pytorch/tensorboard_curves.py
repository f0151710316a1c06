"""Shows the learning curves of a job in TensorBoard, with a callback that receives its events.

    hemiola run -n 3 python tensorboard_curves.py
    tensorboard --logdir curves

Only the leader gets events about the training. The callback therefore needs no check of the rank,
and when the leader fails, the next one continues the curves in a file of its own. TensorBoard joins
the files of one folder, so on several machines that folder must be a shared one.
"""

import hemiola.torch
import torch
from torch.utils.tensorboard import SummaryWriter


class TensorBoardCurves:
    """An `on_event` callback. The steps on TensorBoard's axis are thousandths of an epoch."""

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.writer: SummaryWriter | None = None  # a node that never leads writes no file

    def __call__(self, event: dict) -> None:
        if event["event"] == "progress" and event["loss"]:  # an evaluation has no loss
            self.write(event["epoch"] - 1 + event["epoch_share"],
                       {"running_loss": event["loss"], "nodes": event["nodes"],
                        "samples_per_second": event["samples_per_second"]})
        elif event["event"] == "epoch_finished":
            self.write(event["epoch"], {"loss": event["loss"], **event["metrics"]})

    def write(self, epochs: float, scalars: dict[str, float | None]) -> None:
        self.writer = self.writer or SummaryWriter(self.folder)
        for name, value in scalars.items():
            if value is not None:  # None stands for a number that is not finite
                self.writer.add_scalar(name, value, round(1000 * epochs))
        self.writer.flush()  # this process may be killed at any time


def main() -> None:
    torch.manual_seed(0)
    points = torch.randn(3000, 2)
    is_inside_circle = (points.norm(dim=1) < 1.2).long()
    training = torch.utils.data.TensorDataset(points[:2500], is_inside_circle[:2500])
    validation = (points[2500:], is_inside_circle[2500:])
    model = torch.nn.Sequential(torch.nn.Linear(2, 32), torch.nn.ReLU(), torch.nn.Linear(32, 2))
    optimizer = torch.optim.SGD(model.parameters(), lr=0.3)

    run = hemiola.torch.join(model, optimizer, on_event=TensorBoardCurves("curves"))
    loader = run.loader(training, batch_size=100, micro_batch_size=25)
    for _ in run.epochs(5):
        for step in loader:
            for x, y in step:
                loss = torch.nn.functional.cross_entropy(model(x), y)
                loss.backward()
                step.record(loss)
            optimizer.step()
            optimizer.zero_grad()
        run.log(accuracy=run.mean((model(x).argmax(1) == y).float().mean()
                                  for x, y in run.shard(validation, batch_size=100)))
    run.finish()


if __name__ == "__main__":
    main()
