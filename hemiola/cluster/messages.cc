#include "hemiola/cluster/messages.h"

#include <span>

#include "hemiola/core/wire.h"

namespace hemiola {
namespace {

void put(Writer& out, const Packed auto& value) { out.put(value); }
void put(Writer& out, const std::string& text) { out.put_text(text); }
template <Packed T>
void put(Writer& out, const std::vector<T>& values) {
  out.put_all(std::span(values));
}
void put(Writer& out, const std::vector<BlockDone>& blocks) { encode(out, blocks); }
void put(Writer& out, const PassTotals& totals) { encode(out, totals); }
void put(Writer& out, const ProgressLog& progress_log) { progress_log.encode(out); }
void put(Writer& out, const Fingerprints& fingerprints) { write(out, fingerprints); }
void put(Writer& out, const DataFingerprint& data) {
  write(out.put(data.digest).put(data.examples).put(data.state_machines), data.fingerprints);
  out.put_text(data.declarations);
}
void put(Writer& out, const std::optional<uint32_t>& number) {
  out.put(number.has_value()).put(number.value_or(0));
}

template <Packed T>
void get(Reader& in, T& value) {
  value = in.get<T>();
}
void get(Reader& in, std::string& text) { text = in.get_text(); }
template <Packed T>
void get(Reader& in, std::vector<T>& values) {
  values = in.get_all<T>();
}
void get(Reader& in, std::vector<BlockDone>& blocks) { blocks = decode_blocks(in); }
void get(Reader& in, PassTotals& totals) { totals = decode_totals(in); }
void get(Reader& in, ProgressLog& progress_log) { progress_log = ProgressLog::decode(in); }
void get(Reader& in, Fingerprints& fingerprints) { fingerprints = read_fingerprints(in); }
void get(Reader& in, DataFingerprint& data) {
  data = {in.get<uint64_t>(), in.get<uint64_t>(), in.get<uint64_t>(), read_fingerprints(in),
          in.get_text()};
}
void get(Reader& in, std::optional<uint32_t>& number) {
  const bool has_number = in.get<bool>();
  const auto value = in.get<uint32_t>();
  if (has_number) number = value;
  if (!has_number && value != 0) in.fail();
}
void get(Reader& in, ErrorCode& code) {
  code = in.get<ErrorCode>();
  if (code > kLastErrorCode) in.fail();
}
void get(Reader& in, Failed::What& what) {
  what = in.get<Failed::What>();
  if (what > Failed::What::node_only) in.fail();
}

// Encodes and decodes a message as the sequence of the listed members.
template <class Message, auto... kMembers>
struct WireFormat {
  static Bytes write(const Message& message) {
    Writer out;
    (put(out, message.*kMembers), ...);
    return std::move(out).take();
  }
  static std::optional<Message> read(const Bytes& body) {
    Reader in(body);
    Message message;
    (get(in, message.*kMembers), ...);
    if (!in.finished()) return std::nullopt;
    return message;
  }
};

}  // namespace

using JoinFormat =
    WireFormat<Join, &Join::version, &Join::instance, &Join::rank, &Join::nodes, &Join::workers,
               &Join::address, &Join::job_summary, &Join::is_loading_data, &Join::data,
               &Join::domain, &Join::is_launchers, &Join::restored_routes, &Join::waits_for_others>;
Bytes Join::encode() const { return JoinFormat::write(*this); }
std::optional<Join> Join::decode(const Bytes& body) {
  Reader in(body);
  const Join header{.version = in.get<uint16_t>(), .instance = in.get<uint64_t>()};
  if (in.ok() && header.version != kWireVersion) return header;
  return JoinFormat::read(body);
}

using ReadyFormat = WireFormat<Ready, &Ready::progress_log, &Ready::blocks_reassigned, &Ready::rows,
                               &Ready::data, &Ready::needs_leaving_nodes>;
Bytes Ready::encode() const { return ReadyFormat::write(*this); }
std::optional<Ready> Ready::decode(const Bytes& body) { return ReadyFormat::read(body); }

using HeartbeatFormat =
    WireFormat<Heartbeat, &Heartbeat::number, &Heartbeat::elapsed, &Heartbeat::instance,
               &Heartbeat::shutting_down, &Heartbeat::links, &Heartbeat::roll_call,
               &Heartbeat::answers, &Heartbeat::alert, &Heartbeat::opens_all_links,
               &Heartbeat::awaited_sum, &Heartbeat::activities, &Heartbeat::hang_limits,
               &Heartbeat::debts>;
Bytes Heartbeat::encode() const { return HeartbeatFormat::write(*this); }
std::optional<Heartbeat> Heartbeat::decode(const Bytes& body) {
  return HeartbeatFormat::read(body);
}

using FailedFormat =
    WireFormat<Failed, &Failed::what, &Failed::subject, &Failed::text, &Failed::code>;
Bytes Failed::encode() const { return FailedFormat::write(*this); }
std::optional<Failed> Failed::decode(const Bytes& body) { return FailedFormat::read(body); }

using FinishedFormat = WireFormat<Finished, &Finished::worker>;
Bytes Finished::encode() const { return FinishedFormat::write(*this); }
std::optional<Finished> Finished::decode(const Bytes& body) { return FinishedFormat::read(body); }

using EndFormat = WireFormat<End, &End::ok, &End::instance, &End::reason, &End::early, &End::code,
                             &End::expected_code>;
Bytes End::encode() const { return EndFormat::write(*this); }
std::optional<End> End::decode(const Bytes& body) { return EndFormat::read(body); }

using BlocksDoneFormat = WireFormat<BlocksDone, &BlocksDone::pass, &BlocksDone::blocks>;
Bytes BlocksDone::encode() const { return BlocksDoneFormat::write(*this); }
std::optional<BlocksDone> BlocksDone::decode(const Bytes& body) {
  return BlocksDoneFormat::read(body);
}

using AskLeaveFormat =
    WireFormat<AskLeave, &AskLeave::whole_job, &AskLeave::may_wait, &AskLeave::hangs>;
Bytes AskLeave::encode() const { return AskLeaveFormat::write(*this); }
std::optional<AskLeave> AskLeave::decode(const Bytes& body) { return AskLeaveFormat::read(body); }

using StandbyFormat = WireFormat<Standby, &Standby::reason>;
Bytes Standby::encode() const { return StandbyFormat::write(*this); }
std::optional<Standby> Standby::decode(const Bytes& body) { return StandbyFormat::read(body); }

using LinkMeasuredFormat = WireFormat<LinkMeasured, &LinkMeasured::peer, &LinkMeasured::round_trip,
                                      &LinkMeasured::bytes_per_second>;
Bytes LinkMeasured::encode() const { return LinkMeasuredFormat::write(*this); }
std::optional<LinkMeasured> LinkMeasured::decode(const Bytes& body) {
  return LinkMeasuredFormat::read(body);
}

using WantBlockFormat =
    WireFormat<WantBlock, &WantBlock::worker, &WantBlock::pass, &WantBlock::seed,
               &WantBlock::blocks, &WantBlock::plan_hash, &WantBlock::unfinished,
               &WantBlock::max_blocks, &WantBlock::may_stop>;
Bytes WantBlock::encode() const { return WantBlockFormat::write(*this); }
std::optional<WantBlock> WantBlock::decode(const Bytes& body) {
  return WantBlockFormat::read(body);
}

using GiveBlockFormat = WireFormat<GiveBlock, &GiveBlock::worker, &GiveBlock::pass,
                                   &GiveBlock::blocks, &GiveBlock::blocks_withheld>;
Bytes GiveBlock::encode() const { return GiveBlockFormat::write(*this); }
std::optional<GiveBlock> GiveBlock::decode(const Bytes& body) {
  return GiveBlockFormat::read(body);
}

using ReducePartFormat =
    WireFormat<ReducePart, &ReducePart::worker, &ReducePart::round, &ReducePart::closes,
               &ReducePart::values, &ReducePart::blocks_withheld, &ReducePart::workers,
               &ReducePart::block_reports, &ReducePart::resent>;
Bytes ReducePart::encode() const { return ReducePartFormat::write(*this); }
std::optional<ReducePart> ReducePart::decode(const Bytes& body) {
  return ReducePartFormat::read(body);
}

using ReduceSumFormat = WireFormat<ReduceSum, &ReduceSum::round, &ReduceSum::closes,
                                   &ReduceSum::totals, &ReduceSum::shutting_down>;
Bytes ReduceSum::encode() const { return ReduceSumFormat::write(*this); }
std::optional<ReduceSum> ReduceSum::decode(const Bytes& body) {
  return ReduceSumFormat::read(body);
}

}  // namespace hemiola
