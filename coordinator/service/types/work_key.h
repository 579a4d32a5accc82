// Identifies a unit of work for a participant within one transaction: a branch, or an attempt at a saga step.
#pragma once

#include <cstdint>
#include <variant>

#include "common/types/branch.h"

namespace vow::services {

// One attempt at a step. A report may refer to a command of an earlier leader, which numbered its attempts
// independently, so the key contains everything that distinguishes two requests.
struct StepKey {
  std::uint8_t saga = 0;  // index among the sagas of the transaction
  std::uint16_t step = 0;
  std::uint32_t attempt = 0;
  bool compensates = false;
  bool was_completed = false;  // for a compensation: the completion of the step is replicated

  // The value of `step` for a run of the function of a saga as code. `attempt` then identifies the run.
  static constexpr std::uint16_t run = 999;

  bool operator==(const StepKey&) const = default;
};

class WorkKey {
 public:
  WorkKey() = default;
  WorkKey(const txn::Preparation& preparation)
      : key_(Branch{preparation.branch, static_cast<std::uint32_t>(preparation.nonce.value() >> 32),
                    static_cast<std::uint32_t>(preparation.nonce.value())}) {}
  WorkKey(const StepKey& step) : key_(step) {}

  [[nodiscard]] bool is_step() const { return std::holds_alternative<StepKey>(key_); }
  // Requires is_step().
  [[nodiscard]] const StepKey& step() const { return std::get<StepKey>(key_); }
  // Requires !is_step().
  [[nodiscard]] txn::Preparation preparation() const {
    const Branch& branch = std::get<Branch>(key_);
    return {branch.name, txn::Nonce(std::uint64_t{branch.nonce_high} << 32 | branch.nonce_low)};
  }
  [[nodiscard]] bool is_branch(const txn::BranchName& name) const {
    return !is_step() && std::get<Branch>(key_).name == name;
  }
  bool operator==(const WorkKey&) const = default;

 private:
  // A Preparation with 4-byte alignment, which leaves room for the variant's index.
  struct Branch {
    txn::BranchName name;
    std::uint32_t nonce_high;
    std::uint32_t nonce_low;
    bool operator==(const Branch&) const = default;
  };
  std::variant<Branch, StepKey> key_;
};
static_assert(sizeof(WorkKey) == sizeof(txn::Preparation));

}  // namespace vow::services
