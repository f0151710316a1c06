// Turns snapshots into files, and fetches the files of other nodes. All of this waits for disks, so
// the event loop must not call it.
#pragma once

#include "hemiola/core/worker_port.h"
#include "hemiola/transfer/calls.h"
#include "hemiola/unstable/io/file_store.h"

namespace hemiola {

// Writes each part into a new file in `folder`, syncs it, and returns the same snapshot as these
// files. Throws DiskError, and then leaves what it has written.
Snapshot write_parts(const Snapshot& snapshot, const std::string& folder, const FileStore& store);

namespace transfer {

void hold(WorkerPort& port, std::string name, Snapshot snapshot);
void release(WorkerPort& port, std::string name);

// These throw Error with ErrorCode::unavailable if no holder can send the snapshot.
Snapshot fetch(WorkerPort& port, Wanted wanted, Fetch::Into into);
// Passes the bytes from `offset` to `size` to `sink`, and advances `offset` as it goes.
void fetch_bytes(WorkerPort& port, Wanted wanted, uint64_t& offset, uint64_t size,
                 const Sink& sink);
// Gives the parts of `listing` their paths in `folder`, and fetches them unless the holder has
// written them there itself. Returns whether it has fetched them. With relays, the node then holds
// them too. Also throws DiskError, and Error if a checksum is wrong.
bool fetch_files(WorkerPort& port, Wanted wanted, Snapshot& listing, const std::string& folder,
                 const FileStore& store);

}  // namespace transfer
}  // namespace hemiola
