"""The actor that keeps the membership. It speaks the frames of hemiola/net/membership/membership_store.cc.

The view that follows epoch 7 is the key 7 in Ray's own store, which only one can make. So a keeper
that Ray starts again knows all, and two keepers cannot disagree. A job has two, since a start
takes seconds.
"""

import asyncio
import contextlib

import ray
from ray.exceptions import RayActorError
from ray.experimental import internal_kv

from ._core import no_view


def epoch_of(view):
    return int.from_bytes(view[:4], "little")


# Ray places an actor that asks for nothing at random.
@ray.remote(num_cpus=0, memory=1 << 20, max_restarts=-1, max_task_retries=-1,
            max_concurrency=100_000)
class HemiolaKeeper:
    def __init__(self, name):
        self.name, self.view, self.changed = name, no_view, asyncio.Event()
        self.closed = False
        self._catch_up()

    def _catch_up(self):
        while view := internal_kv._internal_kv_get(f"{self.name}/{epoch_of(self.view)}"):
            self.view = view
            self.changed.set()
            self.changed = asyncio.Event()

    async def propose(self, after, view):
        """Returns the view that holds, unless it is this one: newer() tells of that."""
        self._catch_up()
        if after == epoch_of(self.view) < epoch_of(view):
            internal_kv._internal_kv_put(f"{self.name}/{after}", view, overwrite=False)
            self._catch_up()
        return None if view == self.view else self.view

    async def newer(self, epoch):
        while epoch_of(self.view) <= epoch and not self.closed:
            await self.changed.wait()
        return None if self.closed else self.view

    async def close(self):
        """Ends all watching. Ray complains of each call that is open when an actor is killed."""
        self.closed = True
        self.changed.set()


def forget(name):
    internal_kv._internal_kv_del(f"{name}/", del_by_prefix=True)


def first_answer(calls):
    return ray.get(ray.wait(calls)[0][0])


def watch(keepers, take):
    """Hands on the view, and each later one, until the keepers are closed."""
    epoch = -1
    with contextlib.suppress(RayActorError, OSError):
        while view := first_answer([keeper.newer.remote(epoch) for keeper in keepers]):
            take(view)
            epoch = epoch_of(view)


def proposals_on(connection):
    with connection.makefile("rb") as stream:
        while frame := stream.read(size := int.from_bytes(stream.read(4), "little")):
            if len(frame) == size:
                yield epoch_of(frame), frame[4:]


def frame_of(view):
    return (4 + len(view)).to_bytes(4, "little") + view[:4] + view
