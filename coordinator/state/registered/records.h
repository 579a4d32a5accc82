// The commands of registered transactions, whose begin, branches and outcome are all replicated.
//
// txn::Finish, txn::AdvanceTime and txn::ForceOutcome apply to them too. Every timestamp is the leader's term
// clock. The leader bounds all strings and lists before it proposes a command.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "common/types/branch.h"
#include "common/types/named_enum.h"
#include "common/types/verdict.h"
#include "common/types/xid.h"

namespace vow::registered {

// A 64-bit hash of a row, which the client chooses, and 64 bits of the SHA-256 digest of its resource.
using RowHash = std::array<std::uint64_t, 2>;

// The log stores the numbers of these enumerators, so their order is fixed. The API shows their names.
VOW_NAMED_ENUM(Protocol,
               at,              // committed locally, with an undo record and global row locks
               tcc,             // tried
               xa,              // prepared after the registration
               vow,             // prepared by Vow's SDK before the registration
               saga_annotation  // committed locally, and compensated by a rollback
);

// The reason for which an XA branch is never committed.
enum class Withdrawal : std::uint8_t {
  none = 0,
  read_only = 1,  // the branch needs no phase two
  failed = 2,     // the branch is rolled back, whatever the outcome of the transaction
};

// Begins a transaction. It applies only in the term of the xid, before the deadline.
struct Open {
  std::uint64_t timestamp_ms = 0;
  txn::Xid xid{};
  std::string name{};
  std::string principal{};  // empty if the initiator is not authenticated
  // For the quotas. Without a principal, the leader appends "@" and the initiator's host.
  std::string application{};

  bool operator==(const Open&) const = default;
};

// Adds a branch to an open transaction, and locks all of its rows or none.
struct Register {
  std::uint64_t timestamp_ms = 0;
  txn::Xid xid{};
  std::uint64_t branch_id = 0;
  Protocol protocol = Protocol::at;
  std::string resource{};
  std::string application{};
  std::uint64_t connection_id = 0;  // the preferred route for phase two
  std::string data{};               // returned to the participant in phase two
  std::vector<RowHash> row_hashes{};
  std::string row_summary{};  // for display
  // Present for Protocol::vow. It identifies a repeated vote, even under another branch id.
  std::optional<txn::Preparation> preparation{};

  bool operator==(const Register&) const = default;
};

// Replaces the data of a branch, or withdraws it. The withdrawal of a branch other than XA has no effect.
struct UpdateBranch {
  std::uint64_t timestamp_ms = 0;
  txn::Xid xid{};
  std::uint64_t branch_id = 0;
  std::optional<std::string> data{};
  Withdrawal withdrawal = Withdrawal::none;

  bool operator==(const UpdateBranch&) const = default;
};

// Sets the outcome of an open transaction. From the deadline on, a commit is applied as a rollback.
struct Conclude {
  std::uint64_t timestamp_ms = 0;
  txn::Xid xid{};
  bool commit = false;
  txn::Reason reason = txn::Reason::none;  // of a rollback
  std::string message{};                   // of a rollback, for display

  bool operator==(const Conclude&) const = default;
};

// Releases the rows of a transaction that is rolling back, after all of its AT branches have confirmed.
struct ReleaseRows {
  std::uint64_t timestamp_ms = 0;
  txn::Xid xid{};

  bool operator==(const ReleaseRows&) const = default;
};

// Records that an operator finished a branch of a concluded transaction manually. A txn::Finish still
// follows.
struct Force {
  std::uint64_t timestamp_ms = 0;
  txn::Xid xid{};
  std::uint64_t branch_id = 0;
  bool committed = false;  // the outcome of the branch, as stated by the operator
  std::string operator_name{};
  std::string reason{};

  bool operator==(const Force&) const = default;
};

using Record = std::variant<Open, Register, UpdateBranch, Conclude, ReleaseRows, Force>;

}  // namespace vow::registered
