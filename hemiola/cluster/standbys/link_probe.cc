#include "hemiola/cluster/standbys/link_probe.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "hemiola/core/wire.h"

namespace hemiola::standbys {
namespace {

constexpr uint32_t kPings = 3;
constexpr uint32_t kPieceBytes = 16 << 10, kGrowth = 4, kMostPieces = 1024;
// A burst is long enough if it lasts for this time, and for this many round trips.
constexpr double kEnoughSeconds = 0.2, kEnoughRoundTrips = 6;

}  // namespace

void LinkProbe::begin(NodeId peer, Instant now, Outbox& out) {
  result_ = {peer, kPatience.seconds()};
  pings_ = 0;
  begun_at_ = now;
  send_burst(1, now, out);
}

void LinkProbe::send_burst(uint32_t pieces, Instant now, Outbox& out) {
  pieces_ = pieces;
  echoes_ = 0;
  sent_at_ = now;
  const size_t padding = pieces > 1 ? kPieceBytes : 0;
  Writer piece;
  std::memset(piece.put(++burst_).skip(padding), 0, padding);
  const Bytes body = std::move(piece).take();
  for (uint32_t i = 0; i < pieces; ++i) out.send(result_->peer, Kind::probe, body);
}

std::optional<LinkMeasured> LinkProbe::on_echo(const Envelope& echo, Instant now, Outbox& out) {
  if (!result_ || echo.from != result_->peer || Reader(echo.body).get<uint32_t>() != burst_)
    return std::nullopt;
  if (++echoes_ == 1) first_echo_at_ = now;
  if (echoes_ < pieces_) return std::nullopt;
  if (pieces_ == 1) {
    result_->round_trip = std::min(result_->round_trip, (now - sent_at_).seconds());
    send_burst(++pings_ < kPings ? 1 : kGrowth, now, out);
    return std::nullopt;
  }
  const double lasted = std::max((now - first_echo_at_).seconds(), 1e-6);
  result_->bytes_per_second = (pieces_ - 1) * double{kPieceBytes} / lasted;
  if (pieces_ >= kMostPieces ||
      lasted >= std::max(kEnoughSeconds, kEnoughRoundTrips * result_->round_trip))
    return std::exchange(result_, std::nullopt);
  send_burst(pieces_ * kGrowth, now, out);
  return std::nullopt;
}

std::optional<LinkMeasured> LinkProbe::on_tick(Instant now) {
  if (!result_ || now - begun_at_ < kPatience) return std::nullopt;
  if (result_->bytes_per_second == 0) {  // no burst has come back, so the link is slow or full
    result_->bytes_per_second = (echoes_ + 1) * double{kPieceBytes} / kPatience.seconds();
    result_->round_trip = 0;
  }
  return std::exchange(result_, std::nullopt);
}

}  // namespace hemiola::standbys
