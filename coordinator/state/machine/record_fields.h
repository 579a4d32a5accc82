// Maps the replicated types to the structs of thrift/records.thrift. The arguments follow the field ids.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "coordinator/state/machine/machine.h"
#include "thrift/gen/records/schema.h"

namespace vow::machine {

void map_fields(auto& codec, Is<Found> auto& v) { schema::Bootstrap(codec, v.cell, v.incarnation); }
void map_fields(auto& codec, Is<Describe> auto& v) {
  schema::UpdateMember(codec, v.node, v.addresses.peer, v.addresses.client, v.addresses.http,
                       v.addresses.name);
}
void map_fields(auto& codec, Is<txn::Finish> auto& v) { schema::Finish(codec, v.stamp_ms, v.xids); }
void map_fields(auto& codec, Is<txn::Advance> auto& v) {
  schema::AdvanceTime(codec, v.stamp_ms, v.horizon_ms);
}
void map_fields(auto& codec, Is<txn::SetTime> auto& v) { schema::ResetTime(codec, v.stamp_ms); }
void map_fields(auto& codec, Is<txn::Force> auto& v) {
  schema::ForceBranch(codec, v.stamp_ms, v.xid, v.branch, v.committed, v.who, v.why);
}
void map_fields(auto& codec, Is<txn::TimeReset> auto& v) {
  schema::TimeReset(codec, v.before, v.at_ms, v.horizon_ms);
}
void map_fields(auto& codec, Is<txn::DecidedBranch> auto& v) {
  schema::DecidedBranch(codec, v.preparation.branch, v.preparation.nonce, v.resource, v.forced);
}
void map_fields(auto& codec, Is<txn::Decision> auto& v) {
  schema::Decision(codec, v.xid, v.decided_ms, v.finished_nth, v.branches);
}
void map_fields(auto& codec, Is<txn::CommittedBits::Chunk> auto& v) {
  schema::CommitBitmap(codec, v.incarnation, v.term, v.session, v.nth, v.last_deadline_ms, v.bits);
}

void map_fields(auto& codec, Is<sagas::SagaId> auto& v) { schema::SagaId(codec, v.xid, v.nth); }
void map_fields(auto& codec, Is<sagas::Retry> auto& v) {
  schema::RetryPolicy(codec, v.attempts, v.first_pause_ms, v.longest_pause_ms);
}
void map_fields(auto& codec, Is<sagas::Step> auto& v) {
  schema::StepDefinition(codec, v.name, v.call, v.compensate, v.input, v.after, v.is_pivot, v.retry);
}
void map_fields(auto& codec, Is<sagas::Definition> auto& v) {
  schema::SagaDefinition(codec, v.name, v.input, v.steps, v.timeout_ms, v.owner);
  for (std::size_t i = 0; i < v.steps.size(); ++i) {
    for (const std::size_t dependency : v.steps[i].after) codec.require(dependency < i);
  }
}
void map_fields(auto& codec, Is<sagas::StepDone> auto& v) {
  schema::CompleteStep(codec, v.saga, v.step, v.output, v.by_transaction);
}
void map_fields(auto& codec, Is<sagas::StepUndone> auto& v) {
  schema::CompensateStep(codec, v.saga, v.step, v.was_done, v.by_transaction);
}
void map_fields(auto& codec, Is<sagas::Reason> auto& v) { schema::AbortReason(codec, v.refused, v.text); }
void map_fields(auto& codec, Is<sagas::TurnBack> auto& v) {
  schema::AbortSaga(codec, v.saga, v.why, v.judged_in);
}
void map_fields(auto& codec, Is<sagas::Act> auto& v) {
  schema::AdminAction(codec, v.kind, v.step, v.output, v.undoes, v.who, v.why, v.at_ms);
}
void map_fields(auto& codec, Is<sagas::Acted> auto& v) { schema::AdministerSaga(codec, v.saga, v.act); }
void map_fields(auto& codec, Is<sagas::AddStep> auto& v) { schema::AddStep(codec, v.saga, v.place, v.step); }
void map_fields(auto& codec, Is<sagas::Complete> auto& v) { schema::CloseSaga(codec, v.saga); }
void map_fields(auto& codec, Is<sagas::Saga::Transaction> auto& v) {
  schema::StepTransaction(codec, v.xid, v.undoes);
}
void map_fields(auto& codec, Is<sagas::Saga::Standing> auto& v) {
  schema::StepStatus(codec, v.state, v.output, v.by_hand, v.transaction);
}

void map_fields(auto& codec, Is<locks::OpenLease> auto& v) {
  schema::OpenLease(codec, v.stamp_ms, v.ttl_ms, v.process);
}
void map_fields(auto& codec, Is<locks::EndLease> auto& v) { schema::EndLease(codec, v.lease, v.expired_in); }
void map_fields(auto& codec, Is<locks::Acquire> auto& v) {
  schema::AcquireLock(codec, v.stamp_ms, v.request.lease, v.request.number, v.name, v.shared, v.queues,
                      v.holding, v.transaction, v.owner, v.note);
}
void map_fields(auto& codec, Is<locks::Release> auto& v) {
  schema::ReleaseLock(codec, v.request.lease, v.request.number, v.by_leader);
}
void map_fields(auto& codec, Is<locks::Revoke> auto& v) {
  schema::RevokeLock(codec, v.name, v.token, v.reason);
}
void map_fields(auto& codec, Is<locks::UsedNumbers::Range> auto& v) {
  schema::RequestIdRange(codec, v.first, v.last);
}
void map_fields(auto& codec, Is<locks::Lease> auto& v) {
  schema::Lease(codec, v.id, v.ttl_ms, v.process, v.used.ranges);
}
template <Is<locks::Entry> Entry>
void map_fields(auto& codec, Entry& v) {
  std::conditional_t<std::is_const_v<Entry>, const locks::Acquire, locks::Acquire>& request = v;
  schema::LockRequest(codec, request, v.place, v.token, v.revoked);
}

// A saga guards its invariants, so it is written through its accessors and read through a DecodedSaga.
inline void map_fields(Encoder& codec, const sagas::Sagas::Running& v) {
  schema::Saga(codec, v.id, v.saga.definition(), v.saga.begun_ms(), v.saga.state(), v.saga.steps(),
               v.saga.reason(), v.saga.acts(), v.saga.is_paused(), v.saga.is_open());
}

struct DecodedSaga {
  std::optional<sagas::Sagas::Running> running;  // present after successful decoding
};

inline void map_fields(Decoder& codec, DecodedSaga& v) {
  sagas::SagaId id;
  sagas::Definition definition;
  std::uint64_t started_ms = 0;
  sagas::State state{};
  std::vector<sagas::Saga::Standing> steps;
  std::optional<sagas::Reason> reason;
  std::vector<sagas::Act> actions;
  bool paused = false;
  bool open = false;
  schema::Saga(codec, id, definition, started_ms, state, steps, reason, actions, paused, open);
  sagas::Saga saga(std::move(definition), started_ms);
  Decoder::require(
      saga.restore(state, std::move(steps), std::move(reason), std::move(actions), paused, open));
  v.running = {id, std::move(saga)};
}

}  // namespace vow::machine
