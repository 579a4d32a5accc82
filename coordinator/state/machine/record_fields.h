// Maps the replicated types to the structs of thrift/records.thrift. The arguments follow the field ids.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "coordinator/state/machine/machine.h"
#include "thrift/gen/records/schema.h"

namespace vow::machine {

template <class Base, class Derived>
std::conditional_t<std::is_const_v<Derived>, const Base, Base>& as_base(Derived& derived) {
  return derived;
}

void map_fields(auto& codec, Is<Bootstrap> auto& v) { schema::Bootstrap(codec, v.cluster_id, v.incarnation); }
void map_fields(auto& codec, Is<UpdateMember> auto& v) {
  schema::UpdateMember(codec, v.node_id, v.addresses.peer, v.addresses.client, v.addresses.http,
                       v.addresses.name, v.addresses.seata, v.addresses.seata_metadata);
}
void map_fields(auto& codec, Is<DeclareMembers> auto& v) {
  schema::DeclareMembers(codec, v.voters, v.standbys);
}
void map_fields(auto& codec, Is<Placement> auto& v) {
  schema::Placement(codec, v.home_cluster_id, v.drained);
}
void map_fields(auto& codec, Is<RemoveMember> auto& v) { schema::RemoveMember(codec, v.node_id); }
void map_fields(auto& codec, Is<txn::Finish> auto& v) { schema::Finish(codec, v.timestamp_ms, v.xids); }
void map_fields(auto& codec, Is<txn::AdvanceTime> auto& v) {
  schema::AdvanceTime(codec, v.timestamp_ms, v.horizon_ms);
}
void map_fields(auto& codec, Is<txn::ResetTime> auto& v) { schema::ResetTime(codec, v.timestamp_ms); }
void map_fields(auto& codec, Is<txn::ForceBranch> auto& v) {
  schema::ForceBranch(codec, v.timestamp_ms, v.xid, v.branch, v.committed, v.operator_name, v.reason);
}
void map_fields(auto& codec, Is<txn::BeginEpoch> auto& v) {
  schema::BeginEpoch(codec, v.timestamp_ms, v.term, v.epoch);
}
void map_fields(auto& codec, Is<txn::TermEpochs> auto& v) {
  schema::TermEpochs(codec, v.term, v.first, v.count, v.truncated);
}
void map_fields(auto& codec, Is<txn::Preparation> auto& v) { schema::Preparation(codec, v.branch, v.nonce); }
void map_fields(auto& codec, Is<txn::ForceOutcome> auto& v) {
  schema::ForceOutcome(codec, v.timestamp_ms, v.xid, v.committed, v.preparations, v.operator_name, v.reason);
}
void map_fields(auto& codec, Is<FinishRecovery> auto& v) { schema::FinishRecovery(codec, v.timestamp_ms); }
void map_fields(auto& codec, Is<RecordBackup> auto& v) { schema::RecordBackup(codec, v.timestamp_ms); }
void map_fields(auto& codec, Is<RememberedResource> auto& v) {
  auto& database = v.database;
  schema::RememberedResource(codec, v.name, v.principal, database.table_id, v.is_active, database.is_pinned,
                             database.has_service, database.is_confirmed, v.has_table_change,
                             database.has_misplaced_work, database.position, database.is_restored,
                             database.restored_position, database.lost_after_ms, database.lost_before_ms,
                             v.working_tables);
}
void map_fields(auto& codec, Is<ForgetResource> auto& v) { schema::ForgetResource(codec, v.name); }
void map_fields(auto& codec, Is<RestoreInfo> auto& v) {
  schema::RestoreInfo(codec, v.restored_ms, v.backup_ms, v.operator_name, v.reason, v.is_recovering,
                      v.resources);
}
void map_fields(auto& codec, Is<txn::TimeReset> auto& v) {
  schema::TimeReset(codec, v.term, v.time_ms, v.previous_horizon_ms);
}
void map_fields(auto& codec, Is<txn::DecidedBranch> auto& v) {
  schema::DecidedBranch(codec, v.preparation.branch, v.preparation.nonce, v.resource_index, v.forced);
}
void map_fields(auto& codec, Is<txn::Decision> auto& v) {
  schema::Decision(codec, v.xid, v.decided_ms, v.finish_order, v.branches);
}
void map_fields(auto& codec, Is<txn::CommittedBits::Chunk> auto& v) {
  schema::CommitBitmap(codec, v.term, v.session, v.index, v.max_deadline_ms, v.bits);
}

void map_fields(auto& codec, Is<sagas::SagaId> auto& v) { schema::SagaId(codec, v.xid, v.index); }
void map_fields(auto& codec, Is<sagas::RetryPolicy> auto& v) {
  schema::RetryPolicy(codec, v.max_attempts, v.initial_backoff_ms, v.max_backoff_ms);
}
void map_fields(auto& codec, Is<sagas::Condition> auto& v) {
  schema::Condition(codec, v.reference, v.op, v.literal);
}
void map_fields(auto& codec, Is<sagas::Header> auto& v) { schema::HttpHeader(codec, v.name, v.value); }
void map_fields(auto& codec, Is<sagas::HttpOptions> auto& v) {
  schema::HttpOptions(codec, v.headers, v.body, v.timeout_ms, v.reject_on, v.accept_on);
}
void map_fields(auto& codec, Is<sagas::Step> auto& v) {
  schema::StepDefinition(codec, v.name, v.call, v.compensation, v.input, v.dependencies, v.pivot,
                         v.retry_policy, v.kind, v.in_doubt, v.duration_ms, v.signal, v.when, v.reject_when,
                         v.output, v.http, v.compensation_http, v.is_until);
}
void map_fields(auto& codec, Is<sagas::StartKey> auto& v) {
  schema::StartKey(codec, v.text, v.key_hash, v.content_hash, v.is_generated);
}
void map_fields(auto& codec, Is<sagas::KeyTable::Entry> auto& v) {
  schema::SagaKey(codec, v.principal, v.key_hash, v.content_hash, v.saga, v.is_generated, v.outcome,
                  v.finished_ms, v.detail, v.is_result_unusable);
}
void map_fields(auto& codec, Is<sagas::ExpireKeys> auto& v) {
  schema::ExpireKeys(codec, v.generated_before_ms, v.chosen_before_ms);
}
void map_fields(auto& codec, Is<sagas::Definition> auto& v) {
  schema::SagaDefinition(codec, v.name, v.input, v.steps, v.timeout_ms, v.is_code, v.principal, v.result,
                         v.on_end, v.labels, v.key, v.traceparent);
  for (std::size_t i = 0; i < v.steps.size(); ++i) {
    for (const std::size_t dependency : v.steps[i].dependencies) codec.require(dependency < i);
  }
}
void map_fields(auto& codec, Is<sagas::CompleteStep> auto& v) {
  schema::CompleteStep(codec, v.saga, v.step, v.output.text, v.transactional, v.timestamp_ms,
                       v.output.is_unusable);
}
void map_fields(auto& codec, Is<sagas::CompensateStep> auto& v) {
  schema::CompensateStep(codec, v.saga, v.step, v.was_completed, v.transactional, v.timestamp_ms);
}
void map_fields(auto& codec, Is<sagas::AbortReason> auto& v) {
  schema::AbortReason(codec, v.refused_step, v.message);
}
void map_fields(auto& codec, Is<sagas::AbortSaga> auto& v) {
  schema::AbortSaga(codec, v.saga, v.reason, v.leader_term, v.outputs_seen, v.timestamp_ms);
}
void map_fields(auto& codec, Is<sagas::FireTimer> auto& v) {
  schema::FireTimer(codec, v.saga, v.step, v.timestamp_ms);
}
void map_fields(auto& codec, Is<sagas::SignalSaga> auto& v) {
  schema::SignalSaga(codec, v.saga, v.name, v.body, v.timestamp_ms);
}
void map_fields(auto& codec, Is<sagas::AdminAction> auto& v) {
  schema::AdminAction(codec, v.kind, v.step, v.output, v.compensation, v.operator_name, v.reason,
                      v.timestamp_ms, v.key_generation);
}
void map_fields(auto& codec, Is<sagas::AdministerSaga> auto& v) {
  schema::AdministerSaga(codec, v.saga, v.action, v.leader_term);
}
void map_fields(auto& codec, Is<sagas::AddStep> auto& v) {
  schema::AddStep(codec, v.saga, v.index, v.step, v.timestamp_ms);
}
void map_fields(auto& codec, Is<sagas::CloseSaga> auto& v) {
  schema::CloseSaga(codec, v.saga, v.outputs_seen, v.result, v.timestamp_ms);
}
void map_fields(auto& codec, Is<sagas::Stamp> auto& v) { schema::Stamp(codec, v.time_ms, v.term); }
void map_fields(auto& codec, Is<sagas::Signal> auto& v) { schema::Signal(codec, v.name, v.body); }
void map_fields(auto& codec, Is<sagas::Saga::StepTransaction> auto& v) {
  schema::StepTransaction(codec, v.xid, v.compensation);
}
void map_fields(auto& codec, Is<sagas::Saga::StepStatus> auto& v) {
  schema::StepStatus(codec, v.state, v.output.text, v.manual, v.transaction, v.ready, v.key_generation,
                     v.timed_out, v.sleep_ms, v.output.is_unusable);
}

void map_fields(auto& codec, Is<locks::OpenLease> auto& v) {
  schema::OpenLease(codec, v.timestamp_ms, v.ttl_ms, v.process, v.principal);
}
void map_fields(auto& codec, Is<locks::EndLease> auto& v) {
  schema::EndLease(codec, v.lease_id, v.expired_term);
}
void map_fields(auto& codec, Is<locks::AcquireLock> auto& v) {
  schema::AcquireLock(codec, v.timestamp_ms, v.request.lease_id, v.request.request_id, v.name, v.shared,
                      v.wait, v.held_request_ids, v.xid, v.owner, v.note);
}
void map_fields(auto& codec, Is<locks::ReleaseLock> auto& v) {
  schema::ReleaseLock(codec, v.request.lease_id, v.request.request_id, v.by_leader);
}
void map_fields(auto& codec, Is<locks::RevokeLock> auto& v) {
  schema::RevokeLock(codec, v.name, v.token, v.reason);
}
void map_fields(auto& codec, Is<locks::SequenceSet::Range> auto& v) {
  schema::RequestIdRange(codec, v.first, v.last);
}
void map_fields(auto& codec, Is<locks::Lease> auto& v) {
  schema::Lease(codec, v.lease_id, v.ttl_ms, v.process, v.used_request_ids.ranges, v.principal);
}
void map_fields(auto& codec, Is<locks::Entry> auto& v) {
  schema::LockRequest(codec, as_base<locks::AcquireLock>(v), v.position, v.token, v.revocation_reason);
}

void map_fields(auto& codec, Is<registered::Open> auto& v) {
  schema::OpenRegistered(codec, v.timestamp_ms, v.xid, v.name, v.principal, v.application);
}
void map_fields(auto& codec, Is<registered::Register> auto& v) {
  schema::RegisterBranch(codec, v.timestamp_ms, v.xid, v.branch_id, v.protocol, v.resource, v.application,
                         v.connection_id, v.data, v.row_hashes, v.row_summary, v.preparation);
}
void map_fields(auto& codec, Is<registered::UpdateBranch> auto& v) {
  schema::UpdateBranch(codec, v.timestamp_ms, v.xid, v.branch_id, v.data, v.withdrawal);
}
void map_fields(auto& codec, Is<registered::Conclude> auto& v) {
  schema::Conclude(codec, v.timestamp_ms, v.xid, v.commit, v.reason, v.message);
}
void map_fields(auto& codec, Is<registered::ReleaseRows> auto& v) {
  schema::ReleaseRows(codec, v.timestamp_ms, v.xid);
}
void map_fields(auto& codec, Is<registered::Force> auto& v) {
  schema::ForceRegistered(codec, v.timestamp_ms, v.xid, v.branch_id, v.committed, v.operator_name, v.reason);
}
void map_fields(auto& codec, Is<registered::Conclusion> auto& v) {
  schema::Conclusion(codec, v.time_ms, v.reason, v.message, v.forced);
}
// The branches are separate records, which bounds the size of a snapshot chunk.
void map_fields(auto& codec, Is<registered::Transaction> auto& v) {
  schema::RegisteredTransaction(codec, as_base<registered::Open>(v), v.state, v.conclusion);
}
void map_fields(auto& codec, Is<registered::Branch> auto& v) {
  schema::RegisteredBranch(codec, as_base<registered::Register>(v), v.withdrawal, v.failed_after_commit);
}
void map_fields(auto& codec, Is<registered::Finished> auto& v) {
  schema::FinishedTransaction(codec, v.xid, v.committed, v.principal, v.application, v.branch_ids,
                              v.preparations, v.conclusion, v.finish_order);
}

void map_fields(auto& codec, Is<access::Grant> auto& v) {
  schema::Grant(codec, v.principal, v.roles, v.serves, v.uses, v.is_managed);
}
void map_fields(auto& codec, Is<access::RemoveGrant> auto& v) { schema::RemoveGrant(codec, v.principal); }
void map_fields(auto& codec, Is<access::Token> auto& v) {
  schema::Token(codec, v.id, v.principal, v.hash, v.created_ms, v.expiry_ms);
}
void map_fields(auto& codec, Is<access::RevokeToken> auto& v) { schema::RevokeToken(codec, v.id); }

// A saga guards its invariants, so it is written through its accessors and read through a DecodedSaga.
inline void map_fields(Encoder& codec, const sagas::SagaTable::Entry& v) {
  schema::Saga(codec, v.id, v.saga.definition(), v.saga.start_time_ms(), v.saga.state(), v.saga.steps(),
               v.saga.abort_reason(), v.saga.actions(), v.saga.is_paused(), v.saga.is_suspended(),
               v.saga.was_restored(), v.saga.signals(), v.saga.is_result_unusable());
}

struct DecodedSaga {
  std::optional<sagas::SagaTable::Entry> running;  // present after successful decoding
};

inline void map_fields(Decoder& codec, DecodedSaga& v) {
  sagas::SagaId id;
  sagas::Definition definition;
  std::uint64_t start_time_ms = 0;
  sagas::Saga::Stored stored;
  schema::Saga(codec, id, definition, start_time_ms, stored.state, stored.steps, stored.abort_reason,
               stored.actions, stored.is_paused, stored.is_suspended, stored.was_restored, stored.signals,
               stored.is_result_unusable);

  auto saga = sagas::Saga::restore(std::move(definition), start_time_ms, std::move(stored));
  Decoder::require(saga.has_value());
  v.running = {id, *std::move(saga)};
}

}  // namespace vow::machine
