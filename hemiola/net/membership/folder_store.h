// A membership store in files, for the nodes of one machine. It needs no process and no lock: the
// view that follows epoch 7 is the file PATH.7, and only one node can make that name.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "hemiola/net/membership/membership_store.h"

namespace hemiola::net {

// The store's thread calls `over` once some node has called end_in_folder().
std::unique_ptr<MembershipStore> membership_in_folder(const std::string& path,
                                                      std::function<void()> over);

bool has_begun_in_folder(const std::string& path);
void end_in_folder(const std::string& path);
bool is_over_in_folder(const std::string& path);

}  // namespace hemiola::net
