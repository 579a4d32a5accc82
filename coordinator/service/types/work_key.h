// Identifies a unit of work for a participant within one transaction. api/calls/wire.cc has the encodings.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <variant>

#include "common/types/branch.h"

namespace vow::services {

// A branch that a Seata client has registered.
struct RegisteredKey {
  std::uint64_t branch_id = 0;  // 63 bits
};

// One attempt at a step. A report may refer to a command of an earlier leader, which numbered its attempts
// independently, so the key contains everything that distinguishes two requests.
struct StepKey {
  std::uint8_t saga = 0;  // index among the sagas of the transaction
  std::uint16_t step = 0;
  std::uint32_t attempt = 0;
  bool compensates = false;
  bool was_completed = false;  // for a compensation: the completion of the step is replicated

  bool operator==(const StepKey&) const = default;
};

// One run of the function of a saga as code.
struct RunKey {
  std::uint8_t saga = 0;  // as in StepKey
  std::uint32_t number = 0;

  bool operator==(const RunKey&) const = default;
};

// One of the keys above, or the preparation of a branch that has voted or enlisted.
class WorkKey {
 public:
  WorkKey() = default;
  WorkKey(const txn::Preparation& preparation)
      : key_(Prepared{preparation.branch, std::bit_cast<Halves>(preparation.nonce.value())}) {}
  WorkKey(const RegisteredKey& branch) : key_(Registered{std::bit_cast<Halves>(branch.branch_id)}) {}
  WorkKey(const StepKey& step) : key_(step) {}
  WorkKey(const RunKey& run) : key_(run) {}

  [[nodiscard]] bool is_preparation() const { return std::holds_alternative<Prepared>(key_); }
  [[nodiscard]] bool is_registered_branch() const { return std::holds_alternative<Registered>(key_); }
  [[nodiscard]] bool is_step() const { return std::holds_alternative<StepKey>(key_); }
  [[nodiscard]] bool is_run() const { return std::holds_alternative<RunKey>(key_); }
  [[nodiscard]] bool is_saga_work() const { return is_step() || is_run(); }

  // Each accessor requires its alternative.
  [[nodiscard]] txn::Preparation preparation() const {
    const Prepared& prepared = std::get<Prepared>(key_);
    return {prepared.name, txn::Nonce(std::bit_cast<std::uint64_t>(prepared.nonce))};
  }
  [[nodiscard]] std::uint64_t branch_id() const {
    return std::bit_cast<std::uint64_t>(std::get<Registered>(key_).branch_id);
  }
  [[nodiscard]] const StepKey& step() const { return std::get<StepKey>(key_); }
  [[nodiscard]] const RunKey& run() const { return std::get<RunKey>(key_); }

  [[nodiscard]] bool is_branch(const txn::BranchName& name) const {
    return is_preparation() && std::get<Prepared>(key_).name == name;
  }
  // Returns true for the only work that an agent can do. A shared branch has no nonce until it is prepared.
  [[nodiscard]] bool is_prepared_xa() const {
    const Prepared* const prepared = std::get_if<Prepared>(&key_);
    return prepared != nullptr && prepared->nonce != Halves() && !prepared->name.is_barrier();
  }
  [[nodiscard]] bool is_unprepared() const { return is_preparation() && preparation().nonce.is_zero(); }
  bool operator==(const WorkKey&) const = default;

 private:
  // A 64-bit number with 4-byte alignment, which leaves room for the variant's index.
  using Halves = std::array<std::uint32_t, 2>;
  struct Prepared {
    txn::BranchName name;
    Halves nonce;
    bool operator==(const Prepared&) const = default;
  };
  struct Registered {
    Halves branch_id;
    bool operator==(const Registered&) const = default;
  };
  std::variant<Prepared, Registered, StepKey, RunKey> key_;
};
static_assert(sizeof(WorkKey) == sizeof(txn::Preparation));

}  // namespace vow::services
