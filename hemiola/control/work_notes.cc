#include "hemiola/control/work_notes.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>

#include "hemiola/unstable/core/text/number_text.h"

namespace hemiola {
namespace {

constexpr size_t kMaxNotes = 256;
constexpr off_t kNotesBytes = kMaxNotes * sizeof(WorkNote);
constexpr int kNotesSeals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;

std::string item_name(const WorkNote& note) {
  switch (note.kind) {
    case WorkNote::Kind::micro_batch:
      return fmt::format("micro-batch {} of step {}", note.index, note.round + 1);
    case WorkNote::Kind::block:
      return fmt::format("block {} of loop {} over blocks", note.index, note.round + 1);
    case WorkNote::Kind::evaluation:
      return fmt::format("part {} of the evaluation after loop {}", note.index, note.round);
    case WorkNote::Kind::once:
      return fmt::format("the once() that follows {} blocks and calls of once()", note.index);
    case WorkNote::Kind::finish:
      return "finish()";
    default:
      return "";
  }
}

// A program in between may have closed the descriptor, whose number may now be that of any file.
WorkNote* map_inherited_notes() {
  const char* text = std::getenv(kWorkNotesVariable);
  int fd = -1;
  struct stat info{};
  if (text == nullptr || !parse_all(std::string(text), fd) || ::fstat(fd, &info) != 0 ||
      info.st_size != kNotesBytes) {
    return nullptr;
  }
  const int seals = ::fcntl(fd, F_GET_SEALS);
  if (seals < 0 || (seals & kNotesSeals) != kNotesSeals) return nullptr;
  void* notes = ::mmap(nullptr, kNotesBytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  ::close(fd);
  return notes == MAP_FAILED ? nullptr : static_cast<WorkNote*>(notes);
}

}  // namespace

WorkNotes::WorkNotes() : fd_(::memfd_create("hemiola-work", MFD_CLOEXEC | MFD_ALLOW_SEALING)) {
  if (::ftruncate(fd_, kNotesBytes) == 0) ::fcntl(fd_, F_ADD_SEALS, kNotesSeals);
}

WorkNotes::~WorkNotes() {
  if (fd_ >= 0) ::close(fd_);
}

LastWork WorkNotes::read() const {
  LastWork work;
  WorkNote note{};
  constexpr auto kSize = static_cast<off_t>(sizeof note);
  for (off_t at = 0; ::pread(fd_, &note, sizeof note, at) == kSize; at += kSize) {
    work.loop_end = std::max(work.loop_end, note.loop_end);
    // The first worker is the one that may be the leader.
    if (at == 0) work.in_collective = note.in_collective != 0;
    const std::string name = item_name(note);
    if (name.empty()) continue;
    std::string detail(note.detail, ::strnlen(note.detail, sizeof note.detail));
    if (const std::string_view earlier(note.earlier, ::strnlen(note.earlier, sizeof note.earlier));
        !earlier.empty()) {
      detail += fmt::format("{}the device may still have been in {}", detail.empty() ? "" : "; ",
                            earlier);
    }
    work.items.push_back({name, std::move(detail)});
  }
  return work;
}

WorkReporter::WorkReporter(size_t worker, std::function<void()> on_first_advance)
    : on_first_advance_(std::move(on_first_advance)) {
  static WorkNote* const notes = map_inherited_notes();
  if (notes && worker < kMaxNotes) note_ = notes + worker;
}

void WorkReporter::begin(WorkNote::Kind kind, uint64_t round, uint64_t index, bool overlaps) {
  if (!note_) return;
  const std::string earlier = overlaps ? fmt::format("{}{}{}", item_name(*note_),
                                                     *note_->detail ? ", with " : "", note_->detail)
                                       : "";
  note_->earlier[earlier.copy(note_->earlier, sizeof note_->earlier - 1)] = '\0';
  if (kind == WorkNote::Kind::micro_batch) note_->loop_end = 0;
  note_->round = round;
  note_->index = index;
  note_->detail[0] = '\0';
  note_->kind = kind;
}

void WorkReporter::describe(std::string_view detail) {
  if (note_) note_->detail[detail.copy(note_->detail, sizeof note_->detail - 1)] = '\0';
}

}  // namespace hemiola
