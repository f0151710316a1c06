"""Checks a model, and chooses the way in which it is trained."""

from collections.abc import Iterable, Sequence
from typing import Any

import torch

from .._core import Error
from .._runtime import place
from .._runtime.run import setting_texts
from ._devices.choice import claim_devices_of
from ._embeddings.modules import embeddings_in
from ._embeddings.saved import check_embeddings
from ._exact_run import ExactRun
from ._refusals import (check_model, check_objects, check_optimizers, state_objects,
                        warn_of_missing_schedulers)
from ._run import Run
from ._seeds import seed_of_script
from ._table_steps.run import TableRun

_OPTIONS_OF_EXACT_STEPS = ("precision", "check_every", "sum_on_device")


def join(model: torch.nn.Module,
         optimizer: torch.optim.Optimizer | Sequence[torch.optim.Optimizer] | None = None,
         state: Iterable[Any] = (), *, scheme: str | None = None, compress: str | None = None,
         seed: int | None = None, **options: Any) -> Run:
    """Joins the job that this process was started for, to train `model`.

    A process that was started without a launcher forms a job of one node.

    By default the model is trained in exact steps, whose result does not depend on the number of
    nodes. Nothing is wrapped or patched. Before the first step, all nodes get the leader's weights.
    Large frozen parameters must be equal at the start, because they are sent and saved only once
    the program has changed them.

    On a slow network, set `compress`. On a very slow one, choose an averaging scheme
    (docs/python/local-steps.md). The nodes then take local steps, and the parameters move into one
    block of memory.

    An Embedding or an EmbeddingBag of this package takes exact steps too. Under any other scheme
    it is trained with a parameter server (docs/python/embeddings.md). The other parameters must
    then be equal on all nodes, so call torch.manual_seed() before you make the model.

    Args:
        model: a module on the CPU, on device(), or spread over several accelerators.
        optimizer: an optimizer, or a list of them. A model that has only embeddings needs none.
        state: the other objects that training changes, such as a scheduler, a GradScaler or a
            moving average. They need state_dict() and load_state_dict().
        scheme: "exact", which is the default, or an averaging scheme: "diloco", "gossip",
            "groups" or "backup_workers". A model with embeddings takes these four for its other
            parameters, or a scheme for tables such as "ssp(3)" or "async".
        compress: the setting sync.compress. In exact steps, "quantise(8)" or "quantise(4)" rounds
            the gradients to about that many bits. The result depends on this, also in a lone
            process, but still not on the nodes.
        seed: determines the order of the data and the initial rows of embeddings, and seeds the
            global random generators of PyTorch, NumPy and `random`. It must be the same on all
            nodes. The default is the script's torch.manual_seed(), or else 1.
        **options: those of hemiola.join(), such as folder, resume, settings and on_event. Exact
            steps have three more. `precision` is that of the sum of gradients: "fixed64" gives the
            same bits on any number of nodes, and "float32" takes less traffic and memory. That is
            the default on an accelerator, unless `compress` is set or the script has called
            torch.use_deterministic_algorithms(True), and for the warm start of "diloco".
            `check_every` is the number of steps between two comparisons of the nodes' models (32).
            `sum_on_device=False` saves an accelerator the memory of the sum, but is slow.
    """
    seed = seed_of_script() if seed is None else seed
    model = getattr(model, "_orig_mod", model)
    optimizers = (list(optimizer) if isinstance(optimizer, Sequence)
                  else [] if optimizer is None else [optimizer])
    objects = state_objects(state)
    check_model(model)
    check_optimizers(optimizers)
    check_objects(objects)
    if not state:  # any other object might hold the scheduler
        warn_of_missing_schedulers(optimizers, [], "join(state=[...])", stacklevel=3)
    claim_devices_of(model)

    settings = setting_texts(options.get("settings"))
    scheme = place.setting("sync.scheme", settings) or scheme or "exact"
    if precision := place.setting("sync.precision", settings):
        options["precision"] = precision
    has_embeddings = bool(embeddings_in(model))
    if has_embeddings:
        check_embeddings(model, objects, resumes=bool(options.get("resume")))
    if not has_embeddings or scheme == "exact":
        return ExactRun(model, optimizers, objects, seed, scheme, compress=compress, **options)
    for name in _OPTIONS_OF_EXACT_STEPS:
        if name in options:
            raise Error(f"`{name}` is an option of exact steps, which embeddings do not take under "
                        "a scheme; leave one of the two out")
    return TableRun(model, optimizers, objects, seed, scheme=scheme, compress=compress, **options)
