import hemiola.torch
from task import MICRO_BATCHES, PAIRS, Task

task = Task()
run = hemiola.torch.join(task.model, task.optimizer, [task.scheduler], compress="quantise(8)")
for step in run.loader(task.pairs, MICRO_BATCHES * PAIRS, PAIRS, steps=task.steps):
    for pairs in step:
        step.record(task.compute(task.model, pairs))
    task.update(step.number)
run.save("model.safetensors")
