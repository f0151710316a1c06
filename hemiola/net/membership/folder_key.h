// A SharedKey in a folder that all machines have mounted.
//
// Locks are unreliable on network file systems, but link() is atomic. So each write is a file named
// after its revision, to which only one process can link its draft. The files are never removed, or
// a slow process could create a revision again. Reads may be stale, but a write based on one fails.
//
// A file begins with the duration of its lease, which runs from its modification time. Readers
// compare that with the time of a file that they create, so clocks need not agree. A reader that
// finds the lease expired, or files deleted, writes an empty value after the highest revision that
// it has seen. All processes thus agree on the expiry, and none returns to an older value.
//
// Unlike in etcd, a revision can recur once its file is gone, so an attacker could replay the files
// of an earlier run. The key's sub-folder is therefore accessible only to its owner.
#pragma once

#include <memory>
#include <string>

#include "hemiola/net/membership/shared_key.h"

namespace hemiola::net {

// The key's files are in a sub-folder of `folder`. Both are created when they are needed.
std::unique_ptr<SharedKey> key_in_folder(const std::string& folder, const std::string& key);

}  // namespace hemiola::net
