// What the launcher tells a node process that it has started. It goes over a socket, because others
// can read arguments and environment.
#pragma once

#include "hemiola/config/flags.h"
#include "hemiola/core/memory/bytes.h"
#include "hemiola/train/run_node.h"
#include "job/job.h"

namespace hemiola {

struct NodeOrder {
  Job job;
  Flags flags;
  NodePlace place;
};

Bytes encode(const NodeOrder& order);
// Throws Error if the bytes are no order.
NodeOrder decode_order(const Bytes& bytes);

}  // namespace hemiola
