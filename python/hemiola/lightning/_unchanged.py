"""The arguments of Lightning's Trainer in a program that knows nothing of Hemiola."""

from typing import Any

from .._frameworks import reject_unsupported
from ..torch._refusals import NO_SHARDING
from ._package import pl
from ._strategy import Strategy


def _count_devices(devices: Any) -> int:
    """It is 1 if the script takes whatever a machine has."""
    if isinstance(devices, str):
        devices = (devices.strip(",").split(",") if "," in devices
                   else int(devices) if devices.isdecimal() else 1)
    return max(devices if isinstance(devices, int) else len(devices), 1)


def adapt_options(options: dict[str, Any]) -> dict[str, Any]:
    given = options.get("strategy", "auto")
    is_data_parallel = (given == "auto" or given.startswith(("ddp", "single_device"))
                        if isinstance(given, str) else
                        type(given) in (pl.strategies.DDPStrategy,
                                        pl.strategies.SingleDeviceStrategy))
    reject_unsupported({f"the strategy {given if isinstance(given, str) else type(given).__name__}":
                        (not is_data_parallel, NO_SHARDING)})
    strategy = Strategy()
    strategy._like_gpus = _count_devices(options.get("devices", 1)) * options.get("num_nodes", 1)
    return options | {"strategy": strategy, "devices": 1, "num_nodes": 1}
