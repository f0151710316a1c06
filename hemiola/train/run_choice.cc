#include "hemiola/train/run_choice.h"

#include <filesystem>

#include "hemiola/core/check.h"
#include "hemiola/core/wire.h"
#include "hemiola/storage/checkpoint_folder.h"
#include "hemiola/train/checkpoint_run.h"

namespace hemiola {
namespace {

namespace fs = std::filesystem;

// The run or the checkpoints that --resume means.
std::string resumes_from(const Job& job, const std::string& said, const Flags& flags) {
  if (!said.empty()) return run_meant(said, has_checkpoint);
  const std::string from =
      flags.out.empty() ? run_meant("runs/" + job.name, has_checkpoint) : flags.out;
  if (!checkpoints_in(from + "/checkpoints").empty()) return from;
  throw Error("there is no checkpoint in " + from +
              " to resume from; start without --resume, or name another run behind it");
}

}  // namespace

RunFolder begin_run(const Job& job, const std::optional<std::string>& resume, Flags& flags,
                    Progress& progress) {
  const bool named = !flags.out.empty();
  if (resume == kResumeIfAny) {
    const std::string run = named ? flags.out : run_meant("runs/" + job.name, has_checkpoint);
    // Then this node joins it, and need not wait for the folder.
    if (job.in_etcd() && is_alive(run)) throw Error("the run in " + run + " is alive");
    if (has_checkpoint(run)) return begin_run(job, "", flags, progress);
    const bool died = named && has_run(run) && !is_there(run + "/summary.json");
    if (!died) return begin_run(job, std::nullopt, flags, progress);
    RunFolder folder = RunFolder::resume(run);
    flags.mark = folder.mark();
    return folder;
  }
  const std::string from = resume ? resumes_from(job, *resume, flags) : "";
  std::error_code error;
  const bool continues =
      resume && has_run(from) && (!named || fs::equivalent(from, flags.out, error));
  RunFolder folder = continues ? RunFolder::resume(from)
                     : named   ? RunFolder::begin(flags.out)
                               : RunFolder::next("runs/" + job.name);
  flags.out = folder.path();
  flags.mark = folder.mark();
  if (resume) flags.resume = checkpoint_to_resume(job, flags, continues ? "" : from, progress);
  return folder;
}

std::string run_text(const Flags& flags) {
  Writer out;
  out.put_text(flags.out).put_text(flags.mark).put_text(flags.refusal);
  const ResumeFlags& r = flags.resume;
  out.put_text(r.path).put(r.epoch).put(r.planned_workers).put(r.number).put(r.last);
  const Bytes bytes = std::move(out).take();
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

bool read_run(const std::string& text, Flags& flags) {
  const Bytes bytes = Bytes::copy_of(text);
  Reader in(bytes);
  flags.out = in.get_text();
  flags.mark = in.get_text();
  flags.refusal = in.get_text();
  ResumeFlags& r = flags.resume;
  r.path = in.get_text();
  r.epoch = in.get<uint32_t>();
  r.planned_workers = in.get<uint32_t>();
  r.number = in.get<uint32_t>();
  r.last = in.get<uint32_t>();
  return in.finished();
}

bool join_run(const Job& job, const std::string& text, Flags& flags) {
  Flags told = flags;
  if (!read_run(text, told)) {
    throw Error("what the first node tells about the run cannot be read");
  }
  if (!told.refusal.empty()) throw Error(told.refusal);
  if (told.mark == flags.mark) return false;
  if (flags.named_out) told.out = flags.out;
  ResumeFlags& r = told.resume;
  if (r.number > 0) r.path = checkpoint_folder(job, told) + "/" + checkpoint_name(r.number);
  flags = told;
  return true;
}

}  // namespace hemiola
