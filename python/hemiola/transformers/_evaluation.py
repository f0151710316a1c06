"""Shares the batches of an evaluation among the nodes, after averaging the models if needed.

Every node runs Trainer's loop on all outputs, so compute_metrics sees what it would in one process.
If the batches cannot be shared, the writer evaluates alone and sends only the metrics.
"""

from contextlib import suppress
from functools import partial
from typing import Any

from transformers.trainer_utils import EvalLoopOutput

from .._frameworks import patch_attributes
from .._frameworks.collectives import Collectives, NotShareable
from .._frameworks.step_loop import has_random_access, map_batches


class SharedEvaluation:
    _collectives: Collectives | None = None

    def evaluate(self, *arguments: Any, **options: Any) -> dict[str, float]:
        """Evaluates as usual. All nodes must call it, and get the same metrics."""
        subclass_loop = type(self).evaluation_loop
        if not self._collectives or subclass_loop is SharedEvaluation.evaluation_loop:
            return super().evaluate(*arguments, **options)

        # Every node computes the metrics that a subclass adds, and machines may round differently.
        def loop(*arguments: Any, **options: Any) -> EvalLoopOutput:
            output = subclass_loop(self, *arguments, **options)
            return output._replace(metrics=self._collectives.from_writer(lambda: output.metrics))

        with patch_attributes(self, evaluation_loop=loop):
            return super().evaluate(*arguments, **options)

    def evaluation_loop(self, dataloader: Any, description: str,
                        prediction_loss_only: bool | None = None,
                        ignore_keys: list[str] | None = None,
                        metric_key_prefix: str = "eval") -> EvalLoopOutput:
        """Evaluates together with the other nodes, except before train() and in predict()."""
        loop = partial(super().evaluation_loop, dataloader, description, prediction_loss_only,
                       ignore_keys, metric_key_prefix)
        if not self._collectives or description == "Prediction":
            return loop()
        if prediction_loss_only is None:
            prediction_loss_only = self.args.prediction_loss_only
        self.model.eval()
        self.optimizer.eval()  # a schedule-free optimizer changes the parameters in this call
        converts_model = self.args.fp16_full_eval or self.args.bf16_full_eval
        # Trainer's loop loads the inputs again, and a random sampler or collator gives other ones.
        needs_inputs = "inputs" in self.args.include_for_metrics and not prediction_loss_only
        capture, results = self._subclass_metrics.capture, None
        if (has_random_access(dataloader) and not needs_inputs
                and (self.is_in_train or not converts_model)):
            with suppress(NotShareable):
                results = map_batches(self._collectives, dataloader, lambda inputs, _: capture(
                    partial(self._predict_batch, prediction_loss_only, ignore_keys, inputs)))
        if results is None:
            (metrics, examples), terms = self._collectives.from_writer(
                partial(capture, lambda: loop()[-2:]))
            self._subclass_metrics.add(terms)
            return EvalLoopOutput(None, None, metrics, examples)
        self._subclass_metrics.add(term for _, terms in results for term in terms)
        outputs = (output for output, _ in results)
        with patch_attributes(self, prediction_step=lambda *arguments, **options: next(outputs),
                              preprocess_logits_for_metrics=None):
            return loop()

    def _predict_batch(self, loss_only: bool, ignore_keys: list[str] | None,
                       inputs: Any) -> tuple[Any, Any, Any]:
        loss, logits, labels = self.prediction_step(self.model, inputs, loss_only,
                                                    ignore_keys=ignore_keys)
        if logits is not None and self.preprocess_logits_for_metrics is not None:
            logits = self.preprocess_logits_for_metrics(logits, labels)
        return loss, logits, labels
