// libFuzzer target for the messages between launcher and agents, from a peer that has the token.
// The input chooses valid messages and damages them. Those that still decode go to the roster, a
// relayed link and the run's folder, where no file may land outside or under a reserved name.
#include <fuzzer/FuzzedDataProvider.h>

#include "hemiola/control/relay_stream.h"
#include "hemiola/launcher/roster.h"
#include "hemiola/unstable/io/file_store.h"
#include "hemiola/unstable/io/publish.h"
#include "hemiola/unstable/io/safetensors.h"
#include "hemiola/unstable/io/temp_folder.h"

namespace {

using namespace hemiola;
using namespace hemiola::fleet;
namespace fs = std::filesystem;

std::string path_from(FuzzedDataProvider& in) {
  std::string path;
  for (int parts = in.ConsumeIntegralInRange(0, 4); parts > 0; --parts) {
    path += in.PickValueInArray(
        {"a", "/", ".", "..", "files", "model", "checkpoints", "lock", "link", ".fleet"});
  }
  return path;
}

Offer offer_from(FuzzedDataProvider& in) {
  Offer offer{1, path_from(in), {{path_from(in), in.ConsumeIntegralInRange(0u, 2u)}}};
  if (in.ConsumeBool()) {
    offer.folder = in.ConsumeBool() ? "checkpoints" : "model";
    offer.files[0].crc32 = crc32(std::as_bytes(std::span("xx", offer.files[0].bytes)));
    const Shard shard{offer.files[0], 1};
    offer.manifest = to_json({.tables = {{.name = "t", .rows = 1, .columns = 1, .shards = {shard}}},
                              .sequence = in.ConsumeIntegral<uint32_t>(),
                              .clock = in.ConsumeIntegral<uint8_t>()});
  }
  offer.removes = in.ConsumeBool();
  return offer;
}

Message message_from(FuzzedDataProvider& in, const Roster& roster) try {
  const auto small = [&] { return in.ConsumeIntegralInRange(0u, 5u); };
  switch (small()) {
    case 0:
      return Status{.machine = small(),
                    .predecessor = small(),
                    .is_announced = in.ConsumeBool(),
                    .slots = small(),
                    .is_leaving = in.ConsumeBool(),
                    .probes = {{small(), in.ConsumeBool()}},
                    .processes = {{.instance = small(), .pid = 1, .running = in.ConsumeBool()}}};
    case 1:
      return Proposal{1,
                      Generation{small()},
                      {Generation{small()}, {{.node = NodeId{small()}, .instance = small()}}}};
    case 2:
      return Segment{1, 1, small(), small(), std::string(small(), 'x'), in.ConsumeBool()};
    case 3:
      return offer_from(in);
    case 4:
      return Chunk{std::string(small(), 'x')};
    default:
      return roster.to_save();
  }
} catch (const Error&) {
  return Departure{};  // only damage can put such a name into a message
}

class Disk {
 public:
  Disk() {
    for (const char* name : {"run", "outside"}) fs::create_directory(root_.path(name));
    fs::create_symlink(root_.path("outside"), root_.path("run/link"));
  }
  ~Disk() {
    incoming_.reset();
    HEMIOLA_CHECK(names_in(root_.path("")).size() == 2 && fs::is_empty(root_.path("outside")));
    for (const std::string& name : names_in(root_.path("run")))
      HEMIOLA_CHECK(name[0] != '.' && name != "lock");
    HEMIOLA_CHECK(!root_.has("run/model") || root_.has("run/model/manifest.json"));
  }
  IncomingFiles& incoming() { return *incoming_; }

 private:
  // An escape is caught before it can harm this machine.
  IncomingFiles::Place place_for(const Offer& offer) {
    const auto place = results_.place_for(offer, Role::leader, false);
    for (const Offer::File& file : offer.files) {
      const std::string target = fs::path(place.folder / file.name).lexically_normal();
      HEMIOLA_CHECK(place.folder.empty() || target.starts_with(root_.path("run/")));
    }
    return place;
  }

  const test::TempFolder root_;
  Results results_{{}, {.run_folder = root_.path("run")}, [](const Manifest& m) {
                     return std::array<uint64_t, 4>{m.clock};
                   }};
  std::optional<IncomingFiles> incoming_{std::in_place,
                                         [this](const Offer& offer) { return place_for(offer); }};
};

class Receiver {
 public:
  void on(const Status& status) {
    if (status.machine != 0 && status.slots <= kMostSlots)
      roster_->on_status(status, 1, {}, 0, now_);
  }
  void on(const Proposal& proposal) { roster_->on_proposal(proposal, now_); }
  // Another launcher takes over, from a copy that a peer may have forged.
  void on(const SavedAttempt& saved) {
    if (!try_decode<StartupMessage>(saved.startup)) return;  // no agent keeps it
    roster_.emplace(saved, kSilenceLimit, now_);
    for (const MachineStatus& machine : roster_->overview())
      HEMIOLA_CHECK(is_plain_name(machine.name));
    stream_.rewind();
  }
  void on(const Segment& segment) {
    stream_.write(std::string(stream_.room(), 'x'));
    stream_.on_segment(segment, {});
    HEMIOLA_CHECK(stream_.output().size() <= kWindow && stream_.room() <= kWindow);
    stream_.consume(stream_.output().size() / 2);
    stream_.next_segment({});
  }
  void on(const Offer& offer) { (disk_ ? *disk_ : disk_.emplace()).incoming().on(offer); }
  void on(const Chunk& chunk) {
    if (disk_) disk_->incoming().on(chunk);
  }
  void on(const auto&) {}
  const Roster& roster() const { return *roster_; }

  void supervise(Duration elapsed) {
    Roster& roster = *roster_;
    roster.update(now_ = now_ + elapsed);
    roster.take_dismissals();
    for (const ProcessState& p : roster.processes()) {
      if (!p.running && !p.end_message().empty()) roster.forget(p.node);
    }
    if (roster.processes().empty() && !roster.is_collecting() && roster.is_settled() &&
        roster.slots() > 0) {
      roster.begin(1, {}, 4);
      for (uint32_t node = 0; node < roster.common_startup().nodes; ++node) start(node);
    }
    for (const uint32_t node : roster.take_added_nodes()) start(node);
    HEMIOLA_CHECK(decode_message(encode_message(roster.orders_for(1))).has_value());
  }

 private:
  static constexpr size_t kWindow = 4, kMostSlots = 16;
  static constexpr Duration kSilenceLimit = seconds(3);

  void start(uint32_t node) {
    roster_->start({.place = {.self = NodeId{node}, .instance = ++instances_}});
  }

  Instant now_;
  uint64_t instances_ = 0;
  std::optional<Roster> roster_{std::in_place, SavedAttempt{}, kSilenceLimit, now_};
  RelayStream stream_{{kWindow, kWindow}, 2};
  std::optional<Disk> disk_;  // made on demand, because it is slow
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  decode_message(Bytes::copy_of(std::string(data, data + size)));
  FuzzedDataProvider in(data, size);
  Receiver receiver;
  while (in.remaining_bytes() > 0) {
    std::string text = as_text(encode_message(message_from(in, receiver.roster())));
    while (in.ConsumeBool()) {
      const auto at = in.ConsumeIntegralInRange<size_t>(0, text.size());
      const std::string damage = in.ConsumeRandomLengthString(in.ConsumeIntegral<uint8_t>());
      text.replace(at, damage.size(), damage);
    }
    if (const auto message = decode_message(Bytes::copy_of(text)))
      std::visit([&](const auto& m) { receiver.on(m); }, *message);
    receiver.supervise(milliseconds(50 * in.ConsumeIntegralInRange<int64_t>(0, 255)));
  }
  return 0;
}
