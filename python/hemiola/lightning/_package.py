"""Lightning under the name that the program uses. The two packages share no classes."""

import importlib.util
import sys
from typing import TYPE_CHECKING

from .. import _frameworks
from .._base.optional import import_optional
from .._core import Error


def _name_in_use() -> str:
    if _frameworks.package_of_lightning:
        return _frameworks.package_of_lightning
    for is_there in sys.modules.get, importlib.util.find_spec:
        for name in "lightning", "pytorch_lightning":
            if is_there(name):
                return name
    return "lightning"


def require_package_of_program() -> None:
    if _IS_GUESS and _NAME == "lightning" and "pytorch_lightning" in sys.modules:
        raise Error("both lightning and pytorch_lightning are imported; import the one whose "
                    "Trainer you use before hemiola.lightning")


_NAME = _name_in_use()
_IS_GUESS = _NAME not in sys.modules
import_optional(_NAME, "hemiola.lightning")
_frameworks.check_version(_NAME.replace("_", "-"))

if TYPE_CHECKING or _NAME == "lightning":
    import lightning.pytorch as pl
else:
    import pytorch_lightning as pl

callbacks = pl.callbacks
Checkpoint = pl.callbacks.Checkpoint
EarlyStopping = pl.callbacks.EarlyStopping
ModelCheckpoint = pl.callbacks.ModelCheckpoint
ProgressBar = pl.callbacks.ProgressBar
Timer = pl.callbacks.Timer
WeightAveraging = pl.callbacks.WeightAveraging
CSVLogger = pl.loggers.CSVLogger
MLFlowLogger = pl.loggers.MLFlowLogger
TensorBoardLogger = pl.loggers.TensorBoardLogger
WandbLogger = pl.loggers.WandbLogger
ExperimentWriter = pl.loggers.csv_logs.ExperimentWriter
_log_hyperparams = pl.loggers.utilities._log_hyperparams
_FitLoop = pl.loops._FitLoop
SingleDeviceStrategy = pl.strategies.SingleDeviceStrategy
TrainerFn = pl.trainer.states.TrainerFn
extract_batch_size = pl.utilities.data.extract_batch_size
is_overridden = pl.utilities.model_helpers.is_overridden
rank_zero_only = pl.utilities.rank_zero_only
is_param_in_hook_signature = pl.utilities.signature_utils.is_param_in_hook_signature
