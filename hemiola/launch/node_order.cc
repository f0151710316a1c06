#include "hemiola/launch/node_order.h"

#include "hemiola/core/check.h"
#include "hemiola/core/wire.h"
#include "hemiola/train/run_choice.h"
#include "job/job_text.h"

namespace hemiola {

Bytes encode(const NodeOrder& order) {
  Writer w;
  w.put(static_cast<uint32_t>(order.job.named.size()));
  for (const Job::Named& n : order.job.named) w.put_text(n.key).put_text(n.text).put_text(n.where);
  const Flags& f = order.flags;
  w.put_text(run_text(f));
  w.put(f.json).put(f.quiet).put(f.verbose).put(f.terminal).put(f.colour);
  w.put(f.stall_chance).put(f.stall).put(f.throwing_node).put(f.throwing_step);
  const NodePlace& p = order.place;
  w.put(p.self).put_text(p.listen).put_text(p.host).put_text(p.rendezvous).put_text(p.secret);
  w.put_text(p.views).put(p.comes_later).put(p.instance);
  return std::move(w).take();
}

NodeOrder decode_order(const Bytes& bytes) {
  NodeOrder order;
  Reader r(bytes);
  const auto count = r.get<uint32_t>();
  JobText job;
  for (uint32_t i = 0; i < count && r.ok(); ++i) {
    const std::string key = r.get_text();
    const std::string text = r.get_text();
    job.add({key, text, false, r.get_text(), ""});
  }
  Flags& f = order.flags;
  const bool knows_run = read_run(r.get_text(), f);
  f.json = r.get<bool>();
  f.quiet = r.get<bool>();
  f.verbose = r.get<bool>();
  f.terminal = r.get<bool>();
  f.colour = r.get<bool>();
  f.stall_chance = r.get<double>();
  f.stall = r.get<Duration>();
  f.throwing_node = r.get<uint32_t>();
  f.throwing_step = r.get<uint64_t>();
  order.place.self = r.get<NodeId>();
  order.place.listen = r.get_text();
  order.place.host = r.get_text();
  order.place.rendezvous = r.get_text();
  order.place.secret = r.get_text();
  order.place.views = r.get_text();
  order.place.comes_later = r.get<bool>();
  order.place.instance = r.get<uint64_t>();
  if (!knows_run || !r.finished()) throw Error("the launcher's order cannot be read");
  order.job = make_job(job);
  return order;
}

}  // namespace hemiola
