#include "hemiola/transfer/files.h"

#include <algorithm>

#include "hemiola/unstable/io/safetensors.h"

namespace hemiola {
namespace {

void require_done(int error, const char* what, const std::string& path) {
  if (error != 0)
    throw DiskError(std::string("cannot ") + what + " " + path + ": " + error_text(error), error);
}

// Its `part` gets the size and the checksum of what has been written.
struct PartFile {
  int create(const FileStore& store) { return store.create(part.path, file); }
  void write(std::span<const std::byte> bytes) {
    if (bytes.empty()) return;
    require_done(file->write(bytes), "write", part.path);
    part.size += bytes.size();
    part.crc32 = crc32(bytes, part.crc32);
  }
  void finish() { require_done(std::exchange(file, nullptr)->sync(), "write", part.path); }

  Part part;
  std::unique_ptr<FileStore::File> file = nullptr;
};

}  // namespace

Snapshot write_parts(const Snapshot& snapshot, const std::string& folder, const FileStore& store) {
  // Rows come one at a time. A large piece is cut up too, so that its checksum hits the cache.
  constexpr size_t kBufferBytes = 1 << 20;
  std::vector<std::byte> buffer;
  Snapshot files{snapshot.id, snapshot.note};
  for (const Part& part : snapshot.parts) {
    PartFile file{{.name = part.name, .path = folder / part.name}};
    require_done(file.create(store), "create", file.part.path);
    const auto flush = [&] {
      file.write(buffer);
      buffer.clear();
    };
    const auto append = [&](std::span<const std::byte> bytes) {
      if (buffer.size() + bytes.size() >= kBufferBytes) flush();
      for (; bytes.size() >= kBufferBytes; bytes = bytes.subspan(kBufferBytes))
        file.write(bytes.first(kBufferBytes));
      buffer.insert(buffer.end(), bytes.begin(), bytes.end());
    };
    if (part.feed) part.feed(append);
    for (const Bytes& piece : part.pieces) append(piece.span());
    flush();
    file.finish();
    files.parts.push_back(std::move(file.part));
  }
  if (!files.parts.empty()) require_done(store.sync_folder(folder), "sync", folder);
  return files;
}

namespace transfer {

void hold(WorkerPort& port, std::string name, Snapshot snapshot) {
  Hold call(std::move(name), std::move(snapshot));
  port.call(call);
}

void release(WorkerPort& port, std::string name) {
  Hold call(std::move(name));
  port.call(call);
}

Snapshot fetch(WorkerPort& port, Wanted wanted, Fetch::Into into) {
  Fetch call(std::move(wanted), into);
  port.call(call);
  return std::move(call.snapshot);
}

void fetch_bytes(WorkerPort& port, Wanted wanted, uint64_t& offset, uint64_t size,
                 const Sink& sink) {
  Fetch call(std::move(wanted), Fetch::Into::chunks);
  while (offset < size) {
    call.offset = offset;
    port.call(call);
    if (call.chunks.empty()) throw Error("it is shorter than its listing", ErrorCode::unavailable);
    for (const Bytes& chunk : std::exchange(call.chunks, {})) {
      sink(chunk.span());
      offset += chunk.size();
    }
  }
}

bool fetch_files(WorkerPort& port, Wanted wanted, Snapshot& listing, const std::string& folder,
                 const FileStore& store) {
  for (Part& part : listing.parts) part.path = folder / part.name;
  if (listing.parts.empty()) return false;
  auto next = listing.parts.begin();
  PartFile file{{.path = next->path}};
  // Unlike a look at the folder, this does not trust the cache of a network file system.
  const int error = file.create(store);
  if (error == EEXIST) return false;
  require_done(error, "create", next->path);
  const auto append = [&](std::span<const std::byte> bytes) {
    while (next != listing.parts.end()) {
      const size_t count = std::min<uint64_t>(bytes.size(), next->size - file.part.size);
      file.write(bytes.first(count));
      bytes = bytes.subspan(count);
      if (file.part.size < next->size) return;
      file.finish();
      if (file.part.crc32 != next->crc32) throw Error(next->name.text() + " has arrived damaged");
      if (++next == listing.parts.end()) return;
      file = {{.path = next->path}};
      require_done(file.create(store), "create", next->path);
    }
  };
  wanted.id = listing.id;
  const bool relays = !wanted.relays.empty();
  if (relays) {
    Hold growing(wanted.name, listing);
    growing.is_being_fetched = true;
    port.call(growing);
  }
  std::exception_ptr failure;
  try {
    append({});  // completes any empty files at the start
    uint64_t offset = 0;
    fetch_bytes(port, wanted, offset, listing.size(), append);
    require_done(store.sync_folder(folder), "sync", folder);
  } catch (const Error&) {
    failure = std::current_exception();
  }
  if (relays) failure ? release(port, wanted.name) : hold(port, wanted.name, listing);
  if (failure) std::rethrow_exception(failure);
  return true;
}

}  // namespace transfer
}  // namespace hemiola
