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
void put(Writer& out, const std::vector<RestartPoint>& points) { encode(out, points); }
void put(Writer& out, const PassTotals& totals) { encode(out, totals); }
void put(Writer& out, const ProgressLog& progress_log) { progress_log.encode(out); }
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
void get(Reader& in, std::vector<RestartPoint>& points) { points = decode_restart_points(in); }
void get(Reader& in, PassTotals& totals) { totals = decode_totals(in); }
void get(Reader& in, ProgressLog& progress_log) { progress_log = ProgressLog::decode(in); }
void get(Reader& in, std::optional<uint32_t>& number) {
  const bool there = in.get<bool>();
  const auto value = in.get<uint32_t>();
  if (there) number = value;
  if (!there && value != 0) in.fail();
}
void get(Reader& in, ErrorCode& code) {
  code = in.get<ErrorCode>();
  if (code > kLastErrorCode) in.fail();
}
void get(Reader& in, Failed::What& what) {
  what = in.get<Failed::What>();
  if (what > Failed::What::alone) in.fail();
}

// A message on the wire: these members, in this order.
template <class Message, auto... kMembers>
struct Form {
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

using JoinForm =
    Form<Join, &Join::version, &Join::instance, &Join::rank, &Join::nodes, &Join::workers,
         &Join::job_hash, &Join::address, &Join::job_summary, &Join::is_loading_data, &Join::data>;
Bytes Join::encode() const { return JoinForm::write(*this); }
std::optional<Join> Join::decode(const Bytes& body) {
  Reader in(body);
  const Join other{.version = in.get<uint16_t>(), .instance = in.get<uint64_t>()};
  if (in.ok() && other.version != kWireVersion) return other;
  return JoinForm::read(body);
}

using ReadyForm = Form<Ready, &Ready::progress_log, &Ready::blocks_again, &Ready::rows,
                       &Ready::data, &Ready::needs_leaving_nodes>;
Bytes Ready::encode() const { return ReadyForm::write(*this); }
std::optional<Ready> Ready::decode(const Bytes& body) { return ReadyForm::read(body); }

using HeartbeatForm =
    Form<Heartbeat, &Heartbeat::number, &Heartbeat::elapsed, &Heartbeat::blocks_wait_for,
         &Heartbeat::reduce_waits_for, &Heartbeat::finish_waits_for, &Heartbeat::instance,
         &Heartbeat::shutting_down, &Heartbeat::is_loading_data, &Heartbeat::waited,
         &Heartbeat::links, &Heartbeat::roll_call, &Heartbeat::answers, &Heartbeat::alert,
         &Heartbeat::opens_all_links, &Heartbeat::awaited_sum>;
Bytes Heartbeat::encode() const { return HeartbeatForm::write(*this); }
std::optional<Heartbeat> Heartbeat::decode(const Bytes& body) { return HeartbeatForm::read(body); }

using FailedForm = Form<Failed, &Failed::what, &Failed::subject, &Failed::text, &Failed::code>;
Bytes Failed::encode() const { return FailedForm::write(*this); }
std::optional<Failed> Failed::decode(const Bytes& body) { return FailedForm::read(body); }

using FinishedForm = Form<Finished, &Finished::worker>;
Bytes Finished::encode() const { return FinishedForm::write(*this); }
std::optional<Finished> Finished::decode(const Bytes& body) { return FinishedForm::read(body); }

using EndForm = Form<End, &End::ok, &End::instance, &End::reason, &End::early, &End::code>;
Bytes End::encode() const { return EndForm::write(*this); }
std::optional<End> End::decode(const Bytes& body) { return EndForm::read(body); }

using BlocksDoneForm = Form<BlocksDone, &BlocksDone::pass, &BlocksDone::blocks>;
Bytes BlocksDone::encode() const { return BlocksDoneForm::write(*this); }
std::optional<BlocksDone> BlocksDone::decode(const Bytes& body) {
  return BlocksDoneForm::read(body);
}

using AskLeaveForm = Form<AskLeave, &AskLeave::whole_job, &AskLeave::may_wait>;
Bytes AskLeave::encode() const { return AskLeaveForm::write(*this); }
std::optional<AskLeave> AskLeave::decode(const Bytes& body) { return AskLeaveForm::read(body); }

using WantBlockForm =
    Form<WantBlock, &WantBlock::worker, &WantBlock::pass, &WantBlock::seed, &WantBlock::blocks,
         &WantBlock::plan_hash, &WantBlock::holds, &WantBlock::most>;
Bytes WantBlock::encode() const { return WantBlockForm::write(*this); }
std::optional<WantBlock> WantBlock::decode(const Bytes& body) { return WantBlockForm::read(body); }

using GiveBlockForm =
    Form<GiveBlock, &GiveBlock::worker, &GiveBlock::pass, &GiveBlock::blocks, &GiveBlock::cut>;
Bytes GiveBlock::encode() const { return GiveBlockForm::write(*this); }
std::optional<GiveBlock> GiveBlock::decode(const Bytes& body) { return GiveBlockForm::read(body); }

using ReducePartForm =
    Form<ReducePart, &ReducePart::worker, &ReducePart::round, &ReducePart::closes,
         &ReducePart::values, &ReducePart::cut, &ReducePart::restart_points, &ReducePart::workers,
         &ReducePart::block_reports, &ReducePart::resent>;
Bytes ReducePart::encode() const { return ReducePartForm::write(*this); }
std::optional<ReducePart> ReducePart::decode(const Bytes& body) {
  return ReducePartForm::read(body);
}

using ReduceSumForm = Form<ReduceSum, &ReduceSum::round, &ReduceSum::closes, &ReduceSum::totals,
                           &ReduceSum::shutting_down>;
Bytes ReduceSum::encode() const { return ReduceSumForm::write(*this); }
std::optional<ReduceSum> ReduceSum::decode(const Bytes& body) { return ReduceSumForm::read(body); }

}  // namespace hemiola
