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
  void reflect(auto& visit, Type& value) {                 \
    auto& [__VA_ARGS__] = value;                           \
    visit_fields(visit, #Type, #__VA_ARGS__, __VA_ARGS__); \
  }

VOW_REFLECT(txn::Preparation, branch, nonce)
VOW_REFLECT(txn::NamedBranch, preparation, resource)
VOW_REFLECT(txn::Decide, stamp_ms, xid, branches)
VOW_REFLECT(txn::Finish, stamp_ms, xids)
VOW_REFLECT(txn::Advance, stamp_ms, horizon_ms)
VOW_REFLECT(txn::SetTime, stamp_ms)
VOW_REFLECT(txn::Force, stamp_ms, xid, branch, committed, who, why)
VOW_REFLECT(txn::Forced, branch, committed, at_ms, who, why)
VOW_REFLECT(txn::DecidedBranch, preparation, resource, forced)
VOW_REFLECT(txn::Decision, xid, decided_ms, branches, finished_nth)
VOW_REFLECT(txn::CommittedBits::Chunk, incarnation, term, session, nth, last_deadline_ms, bits)
VOW_REFLECT(txn::TimeReset, before, at_ms, horizon_ms)
VOW_REFLECT(txn::Decisions::Head, cell, incarnations, grace_ms, horizon_ms, time_ms, finished_count,
            resources, forced, resets)
VOW_REFLECT(sagas::SagaId, xid, nth)
VOW_REFLECT(sagas::Retry, attempts, first_pause_ms, longest_pause_ms)
VOW_REFLECT(sagas::Step, name, call, compensate, input, after, is_pivot, retry)
VOW_REFLECT(sagas::Definition, name, input, steps, timeout_ms, owner)
VOW_REFLECT(sagas::Reason, refused, text)
VOW_REFLECT(sagas::Act, kind, step, output, undoes, who, why, at_ms)
VOW_REFLECT(sagas::Task, step, compensates)
VOW_REFLECT(sagas::Saga::Transaction, xid, undoes)
VOW_REFLECT(sagas::Saga::Standing, state, output, by_hand, transaction)
VOW_REFLECT(sagas::Begin, saga, definition, begun_ms)
VOW_REFLECT(sagas::StepDone, saga, step, output, by_transaction)
VOW_REFLECT(sagas::StepUndone, saga, step, was_done, by_transaction)
VOW_REFLECT(sagas::StepDecided, saga, task, output, by)
VOW_REFLECT(sagas::TurnBack, saga, why, judged_in)
VOW_REFLECT(sagas::AddStep, saga, place, step)
VOW_REFLECT(sagas::Complete, saga)
VOW_REFLECT(sagas::Acted, saga, act)
VOW_REFLECT(locks::Request, lease, number)
VOW_REFLECT(locks::OpenLease, stamp_ms, ttl_ms, process)
VOW_REFLECT(locks::EndLease, lease, expired_in)
VOW_REFLECT(locks::Acquire, stamp_ms, request, name, shared, queues, holding, transaction, owner, note)
VOW_REFLECT(locks::Release, request, by_leader)
VOW_REFLECT(locks::Revoke, name, token, reason)
VOW_REFLECT(locks::UsedNumbers::Range, first, last)
VOW_REFLECT(locks::UsedNumbers, ranges)
VOW_REFLECT(locks::Lease, id, ttl_ms, process, used)
VOW_REFLECT(MemberAddresses, peer, client, http, name)
VOW_REFLECT(Describe, node, addresses)
VOW_REFLECT(Found, cell, incarnation)

void reflect(auto& visit, Decide& decide) {
  visit_fields(visit, "Decide", "core, name, sagas, step", static_cast<txn::Decide&>(decide), decide.name,
               decide.sagas, decide.step);
}

void reflect(auto& visit, locks::Entry& entry) {
  visit_fields(visit, "locks::Entry", "acquire, position, token, revocation_reason", static_cast<locks::Acquire&>(entry),
               entry.place, entry.token, entry.revoked);
}

void reflect(auto& visit, sagas::Sagas::Running& running) {
  const sagas::Saga& saga = running.saga;
  const auto visit_copies = [&](auto... copies) {
    visit_fields(visit, "sagas::Saga", "id, definition, begun_ms, state, steps, abort_reason, actions, paused, open",
                 copies...);
  };
  visit_copies(running.id, saga.definition(), saga.begun_ms(), saga.state(), saga.steps(), saga.reason(),
               saga.acts(), saga.is_paused(), saga.is_open());
}

// Prints values field by field, and tracks the fields that have taken more than one value.
class Printer {
 public:
  template <class T>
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
