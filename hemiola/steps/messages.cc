#include "hemiola/steps/messages.h"

namespace hemiola::steps {

void require_well_formed(bool is_valid) {
  if (is_valid) return;
  throw Error("another node sent a malformed message during exact steps", ErrorCode::job_failed);
}

void OpenStep::write(Writer& out) const { out.put(step).put(repeats).put_all<Range>(ranges); }
OpenStep OpenStep::read(Reader& in) {
  return {in.get<uint64_t>(), in.get<uint32_t>(), in.get_all<Range>()};
}

void MicroBatchReport::write(Writer& out) const {
  out.put(index).put(examples).put(weight).put_all<double>(values).put_all<Exponent>(largest);
  out.put(row_bytes);
}
MicroBatchReport MicroBatchReport::read(Reader& in) {
  return {in.get<uint32_t>(),   in.get<uint64_t>(),     in.get<double>(),
          in.get_all<double>(), in.get_all<Exponent>(), in.get<uint64_t>()};
}

void MicroBatchesAdded::write(Writer& out) const {
  out.put(static_cast<uint32_t>(reports.size()));
  for (const MicroBatchReport& report : reports) report.write(out);
}
MicroBatchesAdded MicroBatchesAdded::read(Reader& in) {
  MicroBatchesAdded added;
  for (auto left = in.get<uint32_t>(); left > 0 && in.ok(); --left) {
    added.reports.push_back(MicroBatchReport::read(in));
  }
  return added;
}

void StepStatus::write(Writer& out) const {
  out.put(has_model);
  open.write(out);
  MicroBatchesAdded{added}.write(out);
  out.put(planning).put(micro_batch_seconds).put(needs_audit).put(rows);
}
StepStatus StepStatus::read(Reader& in) {
  return {in.get<bool>(),          OpenStep::read(in), MicroBatchesAdded::read(in).reports,
          in.get<LocalPlanning>(), in.get<double>(),   in.get<bool>(),
          in.get<RowStatus>()};
}

void Arrival::write(Writer& out) const {
  out.put(operations_done).put(steps_done).put(micro_batches);
  out.put(model.has_value());
  if (model) model->write(out);
  out.put(rest.hash)
      .put_all<double>(rest.norms)
      .put(repair)
      .put(can_afford_repair)
      .put(promises_equal_bits);
  out.put(wants_pause).put_text(loop);
}
Arrival Arrival::read(Reader& in) {
  Arrival arrival{in.get<uint32_t>(), in.get<uint64_t>(), in.get<uint32_t>()};
  if (in.get<bool>()) arrival.model = ResultDigest::read(in);
  arrival.rest = {in.get<uint64_t>(), in.get_all<double>()};
  arrival.repair = in.get<Repair>();
  arrival.can_afford_repair = in.get<bool>();
  arrival.promises_equal_bits = in.get<bool>();
  arrival.wants_pause = in.get<bool>();
  arrival.loop = in.get_text();
  return arrival;
}

void SendState::write(Writer& out) const { out.put(transfer).put_all<NodeId>(to); }
SendState SendState::read(Reader& in) { return {in.get<uint32_t>(), in.get_all<NodeId>()}; }

void StepsFailed::write(Writer& out) const { out.put_text(why).put(code); }
StepsFailed StepsFailed::read(Reader& in) {
  const StepsFailed failed{in.get_text(), in.get<ErrorCode>()};
  if (failed.code > kLastErrorCode) in.fail();
  return failed;
}

void Assignment::write(Writer& out) const {
  out.put(index).put_all<UpcomingMicroBatch>(upcoming).put_all<uint32_t>(leased);
}
Assignment Assignment::read(Reader& in) {
  return {in.get<uint32_t>(), in.get_all<UpcomingMicroBatch>(), in.get_all<uint32_t>()};
}

void AuditRequest::write(Writer& out) const { out.put(index).put(is_to_all); }
AuditRequest AuditRequest::read(Reader& in) { return {in.get<uint32_t>(), in.get<bool>()}; }

void LeaseReturned::write(Writer& out) const { out.put(count); }
LeaseReturned LeaseReturned::read(Reader& in) { return {in.get<uint32_t>()}; }

void Claim::write(Writer& out) const {
  out.put(step).put(index).put(ends_lease).put(computed).put(spent).put(accepted);
}
Claim Claim::read(Reader& in) {
  return {in.get<uint64_t>(), in.get<uint32_t>(), in.get<bool>(),
          in.get<uint32_t>(), in.get<Duration>(), in.get<bool>()};
}

void StepOutcome::write(Writer& out) const {
  out.put(micro_batches).put(totals.examples).put(totals.weight).put_all<double>(totals.values);
  out.put_all<Exponent>(largest).put(pause);
}
StepOutcome StepOutcome::read(Reader& in) {
  return {in.get<uint32_t>(),
          {in.get<uint64_t>(), in.get<double>(), in.get_all<double>()},
          in.get_all<Exponent>(),
          in.get<bool>()};
}

void LocalStepBegun::write(Writer& out) const {
  out.put(step).put(micro_batches).put(wants_pause).put(micro_batch_seconds);
}
LocalStepBegun LocalStepBegun::read(Reader& in) {
  return {in.get<uint64_t>(), in.get<uint32_t>(), in.get<bool>(), in.get<double>()};
}

void LocalStepPlan::write(Writer& out) const { out.put(planning).put(share); }
LocalStepPlan LocalStepPlan::read(Reader& in) { return {in.get<LocalPlanning>(), in.get<Share>()}; }

}  // namespace hemiola::steps
