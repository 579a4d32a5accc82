// Lists the fields of the replicated types for tests, independently of the codec. The lists are structured
// bindings, so adding a field to a type without adding it here is a compile error.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/state/machine/machine.h"

namespace vow::machine::test {

// Calls visit(name, field) for each field. `names` is a comma-separated list.
void visit_fields(auto& visit, std::string_view type, std::string_view names, auto&... fields) {
  const auto next_name = [&] {
    const std::string_view name = names.substr(0, names.find(','));
    names.remove_prefix(std::min(names.size(), name.size() + 2));
    return std::string(type) + "." + std::string(name);
  };
  (visit(next_name(), fields), ...);
}

#define VOW_REFLECT(Type, ...)                             \
  void reflect(auto& visit, Type& reflected) {             \
    auto& [__VA_ARGS__] = reflected;                       \
    visit_fields(visit, #Type, #__VA_ARGS__, __VA_ARGS__); \
  }

VOW_REFLECT(txn::Preparation, branch, nonce)
VOW_REFLECT(txn::ProposedBranch, preparation, resource)
VOW_REFLECT(txn::Decide, timestamp_ms, xid, branches)
VOW_REFLECT(txn::Finish, timestamp_ms, xids)
VOW_REFLECT(txn::AdvanceTime, timestamp_ms, horizon_ms)
VOW_REFLECT(txn::ResetTime, timestamp_ms)
VOW_REFLECT(txn::ForceBranch, timestamp_ms, xid, branch, committed, operator_name, reason)
VOW_REFLECT(txn::DecidedBranch, preparation, resource_index, forced)
VOW_REFLECT(txn::Decision, xid, decided_ms, branches, finish_order)
VOW_REFLECT(txn::CommittedBits::Chunk, term, session, index, max_deadline_ms, bits)
VOW_REFLECT(txn::BeginEpoch, timestamp_ms, term, epoch)
VOW_REFLECT(txn::TermEpochs, term, first, count, truncated)
VOW_REFLECT(txn::ForceOutcome, timestamp_ms, xid, committed, preparations, operator_name, reason)
VOW_REFLECT(FinishRecovery, timestamp_ms)
VOW_REFLECT(RestoreInfo, restored_ms, backup_ms, operator_name, reason, is_recovering, resources)
VOW_REFLECT(RecordBackup, timestamp_ms)
VOW_REFLECT(DatabaseRecord, table_id, is_pinned, has_service, is_confirmed, has_misplaced_work, position,
            is_restored, restored_position, lost_after_ms, lost_before_ms)
VOW_REFLECT(RememberedResource, name, principal, is_active, database, has_table_change, working_tables)
VOW_REFLECT(ForgetResource, name)
VOW_REFLECT(txn::TimeReset, term, time_ms, previous_horizon_ms)
VOW_REFLECT(txn::Decisions::Header, cluster_id, incarnations, grace_period_ms, horizon_ms, time_ms,
            finished_count, resources, forced, time_resets, epochs, forced_outcomes)
VOW_REFLECT(sagas::SagaId, xid, index)
VOW_REFLECT(sagas::RetryPolicy, max_attempts, initial_backoff_ms, max_backoff_ms)
VOW_REFLECT(sagas::Condition, reference, op, literal)
VOW_REFLECT(sagas::Header, name, value)
VOW_REFLECT(sagas::HttpOptions, headers, body, timeout_ms, reject_on, accept_on)
VOW_REFLECT(sagas::Step, name, call, compensation, input, dependencies, pivot, retry_policy, kind, in_doubt,
            is_until, duration_ms, signal, when, reject_when, output, http, compensation_http)
VOW_REFLECT(sagas::Definition, name, input, steps, timeout_ms, is_code, principal, result, on_end, labels,
            key, traceparent)
VOW_REFLECT(sagas::StartKey, text, key_hash, content_hash, is_generated)
VOW_REFLECT(sagas::KeyTable::Entry, principal, key_hash, content_hash, saga, is_generated, outcome,
            is_result_unusable, finished_ms, detail)
VOW_REFLECT(sagas::ExpireKeys, generated_before_ms, chosen_before_ms)
VOW_REFLECT(sagas::AbortReason, refused_step, message)
VOW_REFLECT(sagas::AdminAction, kind, step, output, compensation, operator_name, reason, timestamp_ms,
            key_generation)
VOW_REFLECT(sagas::StepOutput, text, is_unusable)
VOW_REFLECT(sagas::Stamp, time_ms, term)
VOW_REFLECT(sagas::Signal, name, body)
VOW_REFLECT(sagas::Task, step, compensation)
VOW_REFLECT(sagas::Saga::StepTransaction, xid, compensation)
VOW_REFLECT(sagas::Saga::StepStatus, state, output, manual, transaction, ready, key_generation, timed_out,
            sleep_ms)
VOW_REFLECT(sagas::StartSaga, saga, definition, start_time_ms)
VOW_REFLECT(sagas::CompleteStep, saga, step, output, transactional, timestamp_ms)
VOW_REFLECT(sagas::CompensateStep, saga, step, was_completed, transactional, timestamp_ms)
VOW_REFLECT(sagas::TransactionalStep, saga, task, output, xid)
VOW_REFLECT(sagas::AbortSaga, saga, reason, leader_term, outputs_seen, timestamp_ms)
VOW_REFLECT(sagas::FireTimer, saga, step, timestamp_ms)
VOW_REFLECT(sagas::SignalSaga, saga, name, body, timestamp_ms)
VOW_REFLECT(sagas::AddStep, saga, index, step, timestamp_ms)
VOW_REFLECT(sagas::CloseSaga, saga, outputs_seen, result, timestamp_ms)
VOW_REFLECT(sagas::AdministerSaga, saga, action, leader_term)
VOW_REFLECT(locks::Request, lease_id, request_id)
VOW_REFLECT(locks::OpenLease, timestamp_ms, ttl_ms, process, principal)
VOW_REFLECT(locks::EndLease, lease_id, expired_term)
VOW_REFLECT(locks::AcquireLock, timestamp_ms, request, name, shared, wait, held_request_ids, xid, owner, note)
VOW_REFLECT(locks::ReleaseLock, request, by_leader)
VOW_REFLECT(locks::RevokeLock, name, token, reason)
VOW_REFLECT(locks::SequenceSet::Range, first, last)
VOW_REFLECT(locks::SequenceSet, ranges)
VOW_REFLECT(locks::Lease, lease_id, ttl_ms, process, used_request_ids, principal)
VOW_REFLECT(registered::Open, timestamp_ms, xid, name, principal, application)
VOW_REFLECT(registered::Register, timestamp_ms, xid, branch_id, protocol, resource, application,
            connection_id, data, row_hashes, row_summary, preparation)
VOW_REFLECT(registered::UpdateBranch, timestamp_ms, xid, branch_id, data, withdrawal)
VOW_REFLECT(registered::Conclude, timestamp_ms, xid, commit, reason, message)
VOW_REFLECT(registered::ReleaseRows, timestamp_ms, xid)
VOW_REFLECT(registered::Force, timestamp_ms, xid, branch_id, committed, operator_name, reason)
VOW_REFLECT(registered::Conclusion, time_ms, reason, message, forced)
VOW_REFLECT(registered::Finished, xid, committed, principal, application, branch_ids, preparations,
            conclusion, finish_order)
VOW_REFLECT(access::Grant, principal, roles, serves, uses, is_managed)
VOW_REFLECT(access::RemoveGrant, principal)
VOW_REFLECT(access::Token, id, principal, hash, created_ms, expiry_ms)
VOW_REFLECT(access::RevokeToken, id)
VOW_REFLECT(MemberAddresses, peer, client, http, name, seata, seata_metadata)
VOW_REFLECT(UpdateMember, node_id, addresses)
VOW_REFLECT(DeclareMembers, voters, standbys)
VOW_REFLECT(Placement, home_cluster_id, drained)
VOW_REFLECT(RemoveMember, node_id)
VOW_REFLECT(Roster, declared, removed)
VOW_REFLECT(Bootstrap, cluster_id, incarnation)

void reflect(auto& visit, Decide& decide) {
  visit_fields(visit, "Decide", "core, name, sagas, step, labels", static_cast<txn::Decide&>(decide),
               decide.name, decide.sagas, decide.step, decide.labels);
}

void reflect(auto& visit, registered::Branch& branch) {
  visit_fields(visit, "registered::Branch", "registration, withdrawal, failed_after_commit",
               static_cast<registered::Register&>(branch), branch.withdrawal, branch.failed_after_commit);
}

void reflect(auto& visit, registered::Transaction& entry) {
  visit_fields(visit, "registered::Transaction", "opening, state, branches, conclusion",
               static_cast<registered::Open&>(entry), entry.state, entry.branches, entry.conclusion);
}

void reflect(auto& visit, locks::Entry& entry) {
  visit_fields(visit, "locks::Entry", "acquire, position, token, revocation_reason",
               static_cast<locks::AcquireLock&>(entry), entry.position, entry.token, entry.revocation_reason);
}

void reflect(auto& visit, sagas::SagaTable::Entry& running) {
  const sagas::Saga& saga = running.saga;
  const auto visit_copies = [&](auto... copies) {
    visit_fields(
        visit, "sagas::Saga",
        "id, definition, start_time_ms, state, steps, abort_reason, actions, paused, suspended, restored, "
        "signals, result_unusable",
        copies...);
  };
  visit_copies(running.id, saga.definition(), saga.start_time_ms(), saga.state(), saga.steps(),
               saga.abort_reason(), saga.actions(), saga.is_paused(), saga.is_suspended(),
               saga.was_restored(), saga.signals(), saga.is_result_unusable());
}

// Prints values field by field, and tracks the fields that have taken more than one value.
class Printer {
 public:
  template <class T>
  // NOLINTNEXTLINE(performance-unnecessary-value-param): reflect() needs a mutable value
  std::string print(T value) {
    if constexpr (std::is_same_v<T, std::string>) {
      return '"' + value + '"';
    } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
      return std::to_string(static_cast<std::uint64_t>(value));
    } else if constexpr (std::is_same_v<T, txn::Xid>) {
      return to_string(value);
    } else if constexpr (std::is_same_v<T, txn::BranchName>) {
      return std::string(value.view());
    } else if constexpr (requires { value.has_value(); }) {
      return value ? print(*value) : "none";
    } else if constexpr (requires { value.value(); }) {
      return print(value.value());
    } else if constexpr (requires { value.second; }) {
      return print(value.first) + ": " + print(value.second);
    } else if constexpr (requires { value.index(); }) {
      return std::visit([this](auto& alternative) { return this->print(alternative); }, value);
    } else if constexpr (requires { value.begin(); }) {
      std::string text = "[";
      for (const auto& element : value) text += print(element) + " ";
      return text + "]";
    } else {
      std::string text = "{";
      const auto visit = [&](const std::string& name, auto& member) { text += field(name, member) + " "; };
      reflect(visit, value);
      return text + "}";
    }
  }

  std::string field(const std::string& name, const auto& value) {
    const std::string text = print(value);
    if (first_values_.try_emplace(name, text).first->second != text) varied_.insert(name);
    return name + "=" + text;
  }

  // Returns the fields that had the same value every time they were printed.
  [[nodiscard]] std::vector<std::string> constant_fields() const {
    std::vector<std::string> names;
    for (const auto& [name, text] : first_values_) {
      if (!varied_.contains(name)) names.push_back(name);
    }
    return names;
  }

 private:
  std::map<std::string, std::string> first_values_;
  std::set<std::string> varied_;
};

}  // namespace vow::machine::test
