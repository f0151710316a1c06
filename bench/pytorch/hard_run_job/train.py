import hemiola.torch
from task import MICRO_BATCHES, PAIRS, WARM_UP_SECONDS, Task

task = Task()
run = hemiola.torch.join(task.model, task.optimizer, [task.scheduler], compress="quantise(8)")
loader = run.loader(task.pairs, MICRO_BATCHES * PAIRS, PAIRS, steps=task.steps)
if WARM_UP_SECONDS:
    run.warm_up(lambda pairs: task.compute(task.model, pairs), loader)
for step in loader:
    for pairs in step:
        step.record(task.compute(task.model, pairs))
    task.update(step.number)
run.save("model.safetensors")
