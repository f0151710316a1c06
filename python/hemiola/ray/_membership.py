"""The Ray actor that stores a job's membership, and the helpers that connect a node to it.

The successor of generation N has the key N in Ray's internal key-value store, which only one writer
can create. So a restarted actor loses nothing, and two actors cannot disagree. A job on several
machines has two, because a restart takes seconds.

Nodes use the frames of hemiola/control/membership_store.cc.
"""

import asyncio
import contextlib

import ray
from ray.exceptions import RayActorError
from ray.experimental import internal_kv

from .._core import no_membership


def generation_of(membership):
    return int.from_bytes(membership[:4], "little")


# It requests some memory, because Ray places an actor without any resources at random.
@ray.remote(num_cpus=0, memory=1 << 20, max_restarts=-1, max_task_retries=-1,
            max_concurrency=100_000)
class HemiolaMembershipStore:
    def __init__(self, name):
        self.name, self.membership = name, no_membership
        self.changed = asyncio.Event()
        self.closed = False
        self._catch_up()

    def _catch_up(self):
        while membership := internal_kv._internal_kv_get(
                f"{self.name}/{generation_of(self.membership)}"):
            self.membership = membership
            self.changed.set()
            self.changed = asyncio.Event()

    async def propose(self, after, membership):
        """Returns the stored membership if the proposal has lost. newer() reports a success."""
        self._catch_up()
        if after == generation_of(self.membership) < generation_of(membership):
            internal_kv._internal_kv_put(f"{self.name}/{after}", membership, overwrite=False)
            self._catch_up()
        return None if membership == self.membership else self.membership

    async def newer(self, generation):
        """Waits for a membership with a later generation. Returns None once the store is closed."""
        while generation_of(self.membership) <= generation and not self.closed:
            await self.changed.wait()
        return None if self.closed else self.membership

    async def close(self):
        """Ends all calls of newer(), because Ray logs each open call when an actor is killed."""
        self.closed = True
        self.changed.set()


def delete_memberships(name):
    internal_kv._internal_kv_del(f"{name}/", del_by_prefix=True)


def first_result(calls):
    return ray.get(ray.wait(calls)[0][0])


def watch(stores, on_change):
    """Calls on_change with the membership and each later one, until the stores are closed."""
    generation = -1
    with contextlib.suppress(RayActorError, OSError):
        while membership := first_result([store.newer.remote(generation) for store in stores]):
            on_change(membership)
            generation = generation_of(membership)


def read_proposals(connection):
    with connection.makefile("rb") as stream:
        while frame := stream.read(size := int.from_bytes(stream.read(4), "little")):
            if len(frame) == size:
                yield generation_of(frame), frame[4:]


def frame_of(membership):
    return (4 + len(membership)).to_bytes(4, "little") + membership[:4] + membership
