// The messages between the supervisor and a node, for python/hemiola/ray/_broker.py, which relays
// them to a node in a Ray actor.
#include "data/files/source.h"
#include "hemiola/control/node_outcome.h"
#include "hemiola/control/startup_message.h"
#include "hemiola/control/user_command.h"
#include "hemiola/control/work_notes.h"
#include "hemiola/core/membership.h"
#include "job/job.h"
#include "job/job_text.h"
#include "python/bindings/parts.h"

namespace hemiola {
namespace {

using Texts = std::map<std::string, std::string>;

// The settings are parsed because the Broker also needs their defaults.
struct ParsedStartupMessage : StartupMessage {
  Job job;
};

ParsedStartupMessage read_startup_message(const nb::bytes& bytes) {
  StartupMessage startup =
      decode_startup_message(Bytes::copy_of(std::string_view(bytes.c_str(), bytes.size())));
  if (startup.user_program) {
    Job job;
    job.engine = EngineSettings::parse(startup.settings);
    return {std::move(startup), std::move(job)};
  }
  JobText text;
  for (const auto& s : startup.settings) text.add({s.key, s.text, false, s.where, ""});
  return {std::move(startup), make_job(text)};
}

int reported_status(const nb::bytes& sent, int otherwise) {
  NodeReports reports;
  reports.append({sent.c_str(), sent.size()});
  return reports.so_far().outcome ? reports.so_far().outcome->status : otherwise;
}

nb::bytes failure_report(const std::string& reason) {
  const std::string message = encode_outcome({.reason = reason});
  return nb::bytes(message.data(), message.size());
}

std::map<std::string, std::vector<std::string>> files_of(const ParsedStartupMessage& startup) {
  std::map<std::string, std::vector<std::string>> files;
  if (startup.user_program) return files;
  for (const char* key :
       {"data.train", "data.valid", "data.test", "data.analogies", "data.similarity"}) {
    if (const std::string list = startup.job.engine.text(key); !list.empty())
      files[key] = listed_files(list);
  }
  return files;
}

// Encodes the message with the addresses and paths that are valid on the actor's machine.
nb::bytes startup_message_for_actor(const ParsedStartupMessage& parsed, const Texts& place,
                                    const Texts& settings) {
  StartupMessage startup = parsed;
  for (const auto& [key, text] : settings) startup.settings.push_back({key, text, "Ray"});
  startup.place.listen = place.at("listen"), startup.place.host = place.at("host");
  startup.place.rendezvous = place.at("rendezvous"), startup.flags.run_folder = place.at("out");
  if (!startup.place.store_socket.empty()) startup.place.store_socket = place.at("store_socket");
  if (!startup.flags.events_file.empty()) startup.flags.events_file = place.at("events_file");
  if (startup.flags.resume) startup.flags.resume.path = place.at("resume");
  const Bytes bytes = encode(startup);
  return nb::bytes(bytes.data(), bytes.size());
}

}  // namespace

void bind_launch(nb::module_& m) {
  using Startup = const ParsedStartupMessage&;
  nb::class_<ParsedStartupMessage>(m, "StartupMessage")
      .def_prop_ro("node", [](Startup s) { return s.place.self.value; })
      .def_prop_ro("nodes", [](Startup s) { return s.nodes; })
      .def_prop_ro("environment", [](Startup s) { return s.environment; })
      .def_prop_ro("joins_later", [](Startup s) { return s.place.joins_later; })
      .def_prop_ro("precedes_job", [](Startup s) { return s.place.precedes_job; })
      .def_prop_ro("store_socket", [](Startup s) { return s.place.store_socket; })
      .def_prop_ro("attempt", [](Startup s) { return s.place.rendezvous; })
      .def_prop_ro("out", [](Startup s) { return s.flags.run_folder; })
      .def_prop_ro("events_file", [](Startup s) { return s.flags.events_file; })
      .def_prop_ro("resume", [](Startup s) { return s.flags.resume.path; })
      .def("setting", [](Startup s, const std::string& key) { return s.job.engine.text(key); })
      .def("is_set", [](Startup s, const std::string& key) { return s.job.engine.has_named(key); })
      .def("files", files_of)
      .def("for_actor", startup_message_for_actor);
  nb::class_<WorkNotes>(m, "WorkNotes")
      .def(nb::init<>())
      .def_prop_ro("fd", &WorkNotes::fd)
      .def("report", [](const WorkNotes& notes) {
        const std::string message = encode_last_work(notes.read());
        return nb::bytes(message.data(), message.size());
      });
  m.def("describe_work", [](const std::string& detail) { WorkReporter(0).describe(detail); });
  m.def("note_repeatable_work", [] { WorkReporter(0).set_in_collective(true); });
  m.attr("left_status") = kLeftStatus;
  const Bytes none = encode_membership(Membership{});
  m.attr("no_membership") = nb::bytes(none.data(), none.size());
  m.def("job_name_of", job_name_of);
  m.def("read_startup_message", read_startup_message);
  m.def("reported_status", reported_status);
  m.def("failure_report", failure_report);
}

}  // namespace hemiola
