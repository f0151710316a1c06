// The messages between the supervisor and a node, for python/hemiola/_ray.py, which relays them to
// a node in a Ray actor.
#include "data/files/source.h"
#include "hemiola/core/membership.h"
#include "hemiola/launch/node_order.h"
#include "hemiola/launch/node_outcome.h"
#include "hemiola/launch/user_command.h"
#include "job/job.h"
#include "job/job_text.h"
#include "python/bindings/parts.h"

namespace hemiola {
namespace {

using Texts = std::map<std::string, std::string>;

// An order with its settings parsed, because the Broker in _ray.py also needs their defaults.
struct ParsedOrder : NodeOrder {
  Job job;
};

ParsedOrder read_order(const nb::bytes& bytes) {
  NodeOrder order = decode_order(Bytes::copy_of(std::string_view(bytes.c_str(), bytes.size())));
  if (order.user_program) {
    Job job;
    job.engine = EngineSettings::parse(order.settings);
    return {std::move(order), std::move(job)};
  }
  JobText text;
  for (const auto& s : order.settings) text.add({s.key, s.text, false, s.where, ""});
  return {std::move(order), make_job(text)};
}

// The status in the outcome that a node has sent on its control connection, or else `otherwise`.
int reported_status(const nb::bytes& sent, int otherwise) {
  NodeReports reports;
  reports.append({sent.c_str(), sent.size()});
  return reports.outcome() ? reports.outcome()->status : otherwise;
}

nb::bytes failure_report(const std::string& reason) {
  const std::string message = encode_outcome({.reason = reason});
  return nb::bytes(message.data(), message.size());
}

std::map<std::string, std::vector<std::string>> files_of(const ParsedOrder& order) {
  std::map<std::string, std::vector<std::string>> files;
  if (order.user_program) return files;
  for (const char* key :
       {"data.train", "data.valid", "data.test", "data.analogies", "data.similarity"}) {
    if (const std::string list = order.job.engine.text(key); !list.empty())
      files[key] = listed_files(list);
  }
  return files;
}

// Returns the encoded order for a node that runs in an actor, with the addresses and paths that are
// valid on the actor's machine.
nb::bytes order_for_actor(const ParsedOrder& parsed, const Texts& place, const Texts& settings) {
  NodeOrder order = parsed;
  for (const auto& [key, text] : settings) order.settings.push_back({key, text, "Ray"});
  order.place.listen = place.at("listen"), order.place.host = place.at("host");
  order.place.rendezvous = place.at("rendezvous"), order.flags.run_folder = place.at("out");
  if (!order.place.store_socket.empty()) order.place.store_socket = place.at("store_socket");
  if (!order.flags.events_file.empty()) order.flags.events_file = place.at("events_file");
  if (order.flags.resume) order.flags.resume.path = place.at("resume");
  const Bytes bytes = encode(order);
  return nb::bytes(bytes.data(), bytes.size());
}

}  // namespace

void bind_launch(nb::module_& m) {
  using Order = const ParsedOrder&;
  nb::class_<ParsedOrder>(m, "Order")
      .def_prop_ro("node", [](Order o) { return o.place.self.value; })
      .def_prop_ro("nodes", [](Order o) { return o.nodes; })
      .def_prop_ro("environment", [](Order o) { return o.environment; })
      .def_prop_ro("joins_later", [](Order o) { return o.place.joins_later; })
      .def_prop_ro("store_socket", [](Order o) { return o.place.store_socket; })
      .def_prop_ro("attempt", [](Order o) { return o.place.rendezvous; })
      .def_prop_ro("out", [](Order o) { return o.flags.run_folder; })
      .def_prop_ro("events_file", [](Order o) { return o.flags.events_file; })
      .def_prop_ro("resume", [](Order o) { return o.flags.resume.path; })
      .def("setting", [](Order o, const std::string& key) { return o.job.engine.text(key); })
      .def("is_set", [](Order o, const std::string& key) { return o.job.engine.has_named(key); })
      .def("files", files_of)
      .def("for_actor", order_for_actor);
  m.attr("left_status") = kLeftStatus;
  const Bytes none = encode_membership(Membership{});
  m.attr("no_membership") = nb::bytes(none.data(), none.size());
  m.def("job_name_of", job_name_of);
  m.def("read_order", read_order);
  m.def("reported_status", reported_status);
  m.def("failure_report", failure_report);
}

}  // namespace hemiola
