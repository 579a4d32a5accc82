// Factories for the delivery tests.
#pragma once

#include <string>
#include <string_view>

#include "coordinator/service/delivery/delivery.h"

namespace vow::services {

inline txn::Xid make_xid(std::uint32_t sequence) {
  return {.cluster_id = 1,
          .epoch = 1,
          .term = 1,
          .timeout_s = 60,
          .begin_ms = 1'700'000'000'000,
          .session = 1,
          .sequence = sequence};
}

inline txn::Preparation make_preparation(std::string_view branch, std::uint64_t nonce = 7) {
  return {txn::BranchName::parse(branch).value(), txn::Nonce(nonce)};
}

// Returns a commit for branch "a" of transaction `sequence` on the resource "stock".
inline txn::Instruction make_commit(std::uint32_t sequence, std::uint64_t voter = 0) {
  return {txn::Action::commit, make_xid(sequence), make_preparation("a"), "stock", txn::SessionNumber(voter)};
}

inline Report success_report(const Command& command) {
  Report report;
  report.xid = command.xid;
  report.key = command.key;
  report.action = command.action;
  report.completed = true;
  return report;
}

inline Report failure_report(const Command& command, std::string error) {
  Report report = success_report(command);
  report.completed = false;
  report.error = std::move(error);
  return report;
}

inline Report reassign_report(const Command& command) {
  Report report = failure_report(command, "not my connection");
  report.reassign = true;
  return report;
}

}  // namespace vow::services
