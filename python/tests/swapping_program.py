"""`swapping_program.py SCHEME` evaluates a moving average by swapping it into the model.

The leader is replaced during the first evaluation, and the job is stopped during the second.
"""

import sys

import hemiola.torch
import torch
from framework_faults import interrupt_job, kill_first_at
from jobs import wait_for_join_requests

model, average = (torch.nn.ParameterList([torch.zeros(())]) for _ in range(2))
optimizer = torch.optim.SGD(model.parameters(), lr=0)
run = hemiola.torch.join(model, optimizer, state=[average], scheme=sys.argv[1])
weight, mean = model[0].data, average[0].data
for epoch in run.epochs(3):
    for step in run.loader(torch.ones(8), 2, 1):
        for _ in step:
            model[0].backward()
        optimizer.step()
    assert weight == epoch
    weight += 1  # unlike the optimizer's updates, this does not depend on the nodes' speeds
    mean.lerp_(weight, 0.5)

    trained = weight.clone()
    weight.copy_(mean)
    if epoch == 0:
        if run.is_leader:
            kill_first_at("kill")
        wait_for_join_requests(1)
    if epoch == 1 and run.is_leader:
        interrupt_job()
    assert run.mean(weight for _ in run.shard(torch.ones(8), 1)) == [0.5, 1.25, 2.125][epoch]
    weight.copy_(trained)
