// The launcher's order to a node, for python/hemiola/_ray.py, which has the node run elsewhere.
#include "data/files/source.h"
#include "hemiola/core/membership.h"
#include "hemiola/launch/process.h"
#include "python/bindings/parts.h"

namespace hemiola {
namespace {

using Texts = std::map<std::string, std::string>;

std::map<std::string, std::vector<std::string>> files_of(const NodeOrder& order) {
  std::map<std::string, std::vector<std::string>> files;
  for (const char* key :
       {"data.train", "data.valid", "data.test", "data.analogies", "data.similarity"}) {
    if (const std::string list = order.job.text(key); !list.empty())
      files[key] = listed_files(list);
  }
  return files;
}

nb::bytes moved(NodeOrder order, const Texts& place, const Texts& settings) {
  for (const auto& [key, text] : settings) order.job.named.push_back({key, text, "Ray"});
  order.place.listen = place.at("listen"), order.place.host = place.at("host");
  order.place.rendezvous = place.at("rendezvous"), order.flags.out = place.at("out");
  if (!order.place.views.empty()) order.place.views = place.at("views");
  if (order.flags.resume) order.flags.resume.path = place.at("resume");
  const Bytes bytes = encode(order);
  return nb::bytes(bytes.data(), bytes.size());
}

}  // namespace

void bind_launch(nb::module_& m) {
  using Order = const NodeOrder&;
  nb::class_<NodeOrder>(m, "Order")
      .def_prop_ro("node", [](Order o) { return o.place.self.value; })
      .def_prop_ro("later", [](Order o) { return o.place.comes_later; })
      .def_prop_ro("views", [](Order o) { return o.place.views; })
      .def_prop_ro("attempt", [](Order o) { return o.place.rendezvous; })
      .def_prop_ro("out", [](Order o) { return o.flags.out; })
      .def_prop_ro("resume", [](Order o) { return o.flags.resume.path; })
      .def("setting", [](Order o, const std::string& key) { return o.job.text(key); })
      .def("names", [](Order o, const std::string& key) { return o.job.has_named(key); })
      .def("files", files_of)
      .def("moved", moved);
  m.attr("left_status") = kLeftStatus;
  const Bytes none = encode_membership(Membership{});
  m.attr("no_view") = nb::bytes(none.data(), none.size());
  m.def("read_order", [](const nb::bytes& text) {
    return decode_order(Bytes::copy_of(std::string_view(text.c_str(), text.size())));
  });
}

}  // namespace hemiola
