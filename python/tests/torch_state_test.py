"""The comparison of the state that a PyTorch script registers, in a job of one long epoch."""

import pytest
from jobs import Job, write_script
from state_test import warned_of

SCRIPT = """
    import pathlib, sys, torch, hemiola.torch
    from torch.optim.swa_utils import AveragedModel

    class Average(AveragedModel):
        reads = 0

        def state_dict(self):
            Average.reads += 1
            return super().state_dict()

    class Best(dict):
        state_dict, load_state_dict = dict.copy, dict.update

    scheme, mistake = sys.argv[1:]
    model = torch.nn.Linear(4, 1)  # the average begins with other weights on each node
    torch.manual_seed(0)
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 20, 0.9)
    average, best = Average(model), Best(step=0)
    run = hemiola.torch.join(model, optimizer, state=[scheduler, average, best], scheme=scheme,
                             check_every=4, settings={"checkpoint.every": "none"})
    for step in run.loader(torch.randn(400, 4), 4, 1):
        for x in step:
            model(x).square().mean().backward()
        optimizer.step(), scheduler.step()
        if run.is_writer or mistake != "average":
            average.update_parameters(model)
        if run.is_writer or mistake != "best":
            best["step"] = step.number
        if step.number == 10 and scheme != "exact":
            run.barrier()
        if step.number == 12 and run.is_writer:
            print("twelve steps are done", file=sys.stderr, flush=True)
    assert Average.reads < 16, Average.reads
"""


@pytest.mark.parametrize("scheme, mistake, expected", [
    ("exact", "none", []), ("exact", "average", ['Average["module.bias"]']),
    ("exact", "best", ['Best["step"]']), ("gossip", "none", []),
    ("diloco", "best", ['Best["step"]'])])
def test_only_a_mistake_gets_a_warning_and_long_before_the_end(scheme, mistake, expected):
    job = Job(write_script(SCRIPT), scheme, mistake, nodes=2)
    assert warned_of(job) == expected
    assert "registered state" not in job.output.partition("twelve steps are done")[2]
