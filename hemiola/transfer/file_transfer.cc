#include "hemiola/transfer/file_transfer.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "hemiola/unstable/core/check.h"

namespace hemiola {
namespace {

using RequestKind = FileRequest::Kind;

// Reads up to `size` bytes from `offset` on, and also returns the file's size.
FileAnswer read_part(const std::string& path, uint64_t offset, uint32_t size) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) throw Error("cannot read " + path + ": " + error_text(errno));
  struct stat info {};
  int error = ::fstat(fd, &info) == 0 ? 0 : errno;
  FileAnswer part;
  part.file_size = static_cast<uint64_t>(info.st_size);
  const uint64_t left = part.file_size > offset ? part.file_size - offset : 0;
  MutableBytes bytes(std::min<uint64_t>(size, left));
  for (size_t bytes_read = 0; error == 0 && bytes_read < bytes.size();) {
    const ssize_t n = ::pread(fd, bytes.data() + bytes_read, bytes.size() - bytes_read,
                              static_cast<off_t>(offset + bytes_read));
    if (n > 0) {
      bytes_read += static_cast<size_t>(n);
    } else if (n == 0 || errno != EINTR) {
      error = n == 0 ? EIO : errno;  // EIO: the file has shrunk
    }
  }
  ::close(fd);
  if (error != 0) throw Error("cannot read " + path + ": " + error_text(error));
  part.bytes = std::move(bytes).freeze();
  return part;
}

}  // namespace

PathResolver files_in(std::string folder) {
  return [folder = std::move(folder)](const std::string& name) {
    const std::filesystem::path path(name);
    const bool has_parent_part =
        std::any_of(path.begin(), path.end(), [](const auto& p) { return p == ".."; });
    if (name.empty() || path.is_absolute() || has_parent_part) {
      throw Error("`" + name + "` is not a relative path inside " + folder);
    }
    return folder + "/" + name;
  };
}

FileAnswer FileTransfer::ask(FileRequest request, bool waits_for_reconnect) const {
  AskFile call;
  call.to = server_;
  call.waits_for_reconnect = waits_for_reconnect;
  call.request = std::move(request);
  run_call_(call);
  if (!call.answer.error.empty()) {
    const std::string server =
        server_ == kCurrentLeader ? "another node" : fmt::format("node {}", server_.value);
    throw Error(server + ": " + call.answer.error,
                call.answer.is_disk_full ? ErrorCode::disk_full : ErrorCode::invalid_input);
  }
  return std::move(call.answer);
}

void FileTransfer::fetch(const std::string& name, const std::string& to_path) const {
  Publisher file(to_path, store_);
  uint64_t size = 0;
  for (uint64_t at = 0; at == 0 || at < size;) {
    const FileAnswer part = ask({RequestKind::read, name, at, kFileChunk, {}});
    if (at > 0 && part.file_size != size) throw Error(name + " has changed while it was read");
    size = part.file_size;
    file.write(part.bytes.data(), part.bytes.size());
    at += part.bytes.size();
    if (size == 0) break;
  }
  file.commit();
}

std::string FileTransfer::read(const std::string& name) const {
  const FileAnswer all = ask({RequestKind::read, name, 0, kFileChunk, {}});
  return {reinterpret_cast<const char*>(all.bytes.data()), all.bytes.size()};
}

FileAnswer FileTransfer::read_chunk(const std::string& name, uint64_t offset,
                                    bool waits_for_reconnect) const {
  return ask({RequestKind::read, name, offset, kFileChunk, {}}, waits_for_reconnect);
}

void FileTransfer::send(const std::string& path, const std::string& name) const {
  ask({RequestKind::create, name, 0, 0, {}});
  for (uint64_t at = 0;;) {
    FileAnswer part = read_part(path, at, kFileChunk);
    if (part.bytes.empty()) break;
    const size_t size = part.bytes.size();
    ask({RequestKind::write, name, at, 0, std::move(part.bytes)});
    at += size;
  }
  ask({RequestKind::commit, name, 0, 0, {}});
}

void FileServer::serve() {
  try {
    for (;;) {
      NextFileRequest next;
      run_call_(next);
      AnswerFile reply;
      reply.to = next.from;
      reply.id = next.id;
      reply.answer = answer(next.from, next.request);
      if (next.request.kind != RequestKind::client_left) run_call_(reply);
    }
  } catch (const JobEnded&) {
    uploads_.clear();
  }
}

FileAnswer FileServer::answer(NodeId from, const FileRequest& request) {
  const Key key{from, request.name};
  try {
    switch (request.kind) {
      case RequestKind::read: {
        const std::string path = fetched_(request.name);
        if (path.empty()) return {"", FileAnswer::kNotReady, {}};
        return read_part(path, request.offset, request.size);
      }
      case RequestKind::create:
        if (!sent_) throw Error("this node does not accept uploads");
        committed_.erase(key);
        uploads_.erase(key);
        uploads_[key].file = std::make_unique<Publisher>(sent_(request.name), store_);
        break;
      case RequestKind::write:
        write(key, request);
        break;
      case RequestKind::commit:
        commit(key);
        break;
      case RequestKind::client_left:
        std::erase_if(uploads_, [&](const auto& at) { return at.first.first == from; });
        std::erase_if(committed_, [&](const Key& at) { return at.first == from; });
        break;
    }
  } catch (const Error& error) {
    uploads_.erase(key);
    return {error.what(), 0, {}, error.code() == ErrorCode::disk_full};
  }
  return {};
}

void FileServer::write(const Key& key, const FileRequest& request) {
  const auto at = uploads_.find(key);
  const uint64_t end = request.offset + request.bytes.size();
  if (at == uploads_.end() || request.offset > at->second.size) {
    throw Error("the upload of " + request.name + " is missing earlier chunks");
  }
  if (end <= at->second.size) return;  // a repeated request
  at->second.file->write(request.bytes.data(), request.bytes.size());
  at->second.size = end;
}

void FileServer::commit(const Key& key) {
  if (committed_.contains(key)) return;
  const auto at = uploads_.find(key);
  if (at == uploads_.end())
    throw Error("the upload of " + key.second + " is missing earlier chunks");
  at->second.file->commit();
  uploads_.erase(at);
  committed_.insert(key);
}

}  // namespace hemiola
