#include "hemiola/transfer/calls.h"

#include <cstring>
#include <utility>

#include "hemiola/core/wire.h"

namespace hemiola {
namespace {

Bytes with_payload(Writer head, const Bytes& bytes) {
  if (!bytes.empty()) std::memcpy(head.skip(bytes.size()), bytes.data(), bytes.size());
  return std::move(head).take();
}

Bytes rest_of(const Reader& in, const Bytes& body) {
  return body.slice(body.size() - in.left(), in.left());
}

}  // namespace

Bytes FileRequest::encode(uint64_t id) const {
  Writer out(64 + name.size() + bytes.size());
  out.put(id).put(kind).put_text(name).put(offset).put(size);
  return with_payload(std::move(out), bytes);
}

std::optional<FileRequest> FileRequest::decode(const Bytes& body, uint64_t& id) {
  Reader in(body);
  FileRequest r;
  id = in.get<uint64_t>();
  const auto kind = in.get<uint8_t>();
  r.name = in.get_text();
  r.offset = in.get<uint64_t>();
  r.size = in.get<uint32_t>();
  if (!in.ok() || kind >= static_cast<uint8_t>(Kind::client_left)) return std::nullopt;
  r.kind = static_cast<Kind>(kind);
  r.bytes = rest_of(in, body);
  return r;
}

Bytes FileAnswer::encode(uint64_t id) const {
  Writer out(64 + error.size() + bytes.size());
  out.put(id).put_text(error).put(is_disk_full).put(file_size);
  return with_payload(std::move(out), bytes);
}

std::optional<FileAnswer> FileAnswer::decode(const Bytes& body, uint64_t& id) {
  Reader in(body);
  FileAnswer a;
  id = in.get<uint64_t>();
  a.error = in.get_text();
  a.is_disk_full = in.get<bool>();
  a.file_size = in.get<uint64_t>();
  if (!in.ok()) return std::nullopt;
  a.bytes = rest_of(in, body);
  return a;
}

}  // namespace hemiola
