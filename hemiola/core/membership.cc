#include "hemiola/core/membership.h"

#include <utility>

#include "hemiola/core/wire.h"

namespace hemiola {
namespace {

void encode(Writer& out, const std::vector<Member>& members) {
  out.put(static_cast<uint32_t>(members.size()));
  for (const Member& m : members) {
    out.put(m.node).put(m.workers).put(m.first_worker).put(m.instance).put_text(m.address);
    out.put(m.domain).put(m.is_launchers);
  }
}

Member decode_member(Reader& in) {
  Member m;
  m.node = in.get<NodeId>();
  m.workers = in.get<uint32_t>();
  m.first_worker = in.get<WorkerId>();
  m.instance = in.get<uint64_t>();
  m.address = in.get_text();
  m.domain = in.get<FailureDomain>();
  m.is_launchers = in.get<bool>();
  return m;
}

}  // namespace

Bytes encode_membership(const Membership& membership) {
  Writer out(64 + 64 * membership.participants());
  out.put(membership.generation);
  encode(out, membership.members);
  encode(out, membership.leaving);
  out.put(membership.begun).put_text(membership.run);
  return std::move(out).take();
}

std::optional<Membership> decode_membership(const Bytes& body) {
  Reader in(body);
  Membership membership;
  membership.generation = in.get<Generation>();
  const auto count = in.get<uint32_t>();
  uint64_t workers = 0;
  for (uint32_t i = 0; i < count && in.ok(); ++i) {
    Member m = decode_member(in);
    if (membership.has(m.node) || m.first_worker.value != workers) return std::nullopt;
    workers += m.workers;
    if (workers >= UINT32_MAX) return std::nullopt;
    membership.members.push_back(std::move(m));
  }
  const auto leaving = in.get<uint32_t>();
  for (uint32_t i = 0; i < leaving && in.ok(); ++i) {
    Member m = decode_member(in);
    if (membership.has(m.node)) return std::nullopt;
    membership.leaving.push_back(std::move(m));
  }
  membership.begun = in.get<bool>();
  membership.run = in.get_text();
  if (!in.finished()) return std::nullopt;
  return membership;
}

}  // namespace hemiola
