// Implements a SharedKey (shared_key.h) in a folder that all machines of a job have mounted. Like a
// key in etcd, a SharedKey is one value that processes read and replace by compare-and-swap. Jobs
// store the list of their current nodes in one.
//
// Locks are unreliable on network file systems, but link() is atomic on them: it fails if the name
// exists, and the file server decides that. So each write of the key is a file whose name is its
// revision (the number of the write), and the file with the highest revision holds the current
// value. To replace revision 7, a process writes a temporary file and links it to the name 8, which
// only one process can do. The processes never remove these files, because a slow one could
// otherwise create a revision for the second time. The cache of the file system's client may delay
// what a process reads, but a write that is based on an outdated read fails.
//
// A file begins with the duration of its lease, after which the value expires. The lease runs from
// the file's modification time. Readers compare that time with the modification time of a file that
// they create, so on NFS the machines' clocks need not agree. A reader that finds the lease expired
// writes an empty value as the next revision, which makes the expiry the same event for all
// processes.
//
// If someone else deletes files, a reader likewise writes an empty value after the highest revision
// that it has seen, so it never returns to an older value. Unlike in etcd, however, a revision
// number can be used again once its file is gone. An attacker with write access could thus remove
// the files during one execution of a job, and put them back during the next, which would then read
// an old value. The sub-folder with the key's files is therefore created with permissions only for
// the user who owns it.
#pragma once

#include <memory>
#include <string>

#include "hemiola/net/membership/shared_key.h"

namespace hemiola::net {

// The key's files are in a sub-folder of `folder`. Both are created when they are needed.
std::unique_ptr<SharedKey> key_in_folder(const std::string& folder, const std::string& key);

}  // namespace hemiola::net
