// The commands that change the replicated state, and their encoding (docs/internals/formats/commands.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "coordinator/state/access/access_table.h"
#include "coordinator/state/lock/records.h"
#include "coordinator/state/machine/members.h"
#include "coordinator/state/machine/resources.h"
#include "coordinator/state/machine/restore.h"
#include "coordinator/state/registered/records.h"
#include "coordinator/state/saga/key_table.h"
#include "coordinator/state/saga/records.h"
#include "coordinator/state/txn/decision.h"
#include "coordinator/state/txn/epochs.h"
#include "coordinator/state/txn/forced_outcomes.h"

namespace vow::machine {

// Commits a transaction, which may also start sagas or be a step of one.
struct Decide : txn::Decide {
  std::string name{};  // for display; not part of the state
  std::vector<sagas::StartSaga> sagas{};
  std::optional<sagas::TransactionalStep> step{};
  Labels labels{};  // for searching; not part of the state
  bool operator==(const Decide&) const = default;
};

// Sets the identity of the cluster. A cluster that starts with several members has it in its first snapshot
// instead.
struct Bootstrap {
  std::uint32_t cluster_id = 0;
  std::uint32_t incarnation = 0;
  bool operator==(const Bootstrap&) const = default;
};

// The role of this cluster among several (docs/operate/scaling-out.md). As a command, it replaces the previous value,
// but it can change the home only before the first epoch, when no client has had a session yet.
struct Placement {
  std::uint32_t home_cluster_id = 0;  // 0 if this cluster is its own home
  bool drained = false;
  bool operator==(const Placement&) const = default;
};

// Sets the advertised addresses of a member.
struct UpdateMember {
  NodeId node_id;
  MemberAddresses addresses;
  bool operator==(const UpdateMember&) const = default;
};

// Records that a node has left the committed configuration, and drops its addresses.
struct RemoveMember {
  NodeId node_id;
  bool operator==(const RemoveMember&) const = default;
};

using Command =
    std::variant<Decide, txn::Finish, txn::AdvanceTime, txn::ForceBranch, Bootstrap, UpdateMember,
                 txn::ResetTime, txn::BeginEpoch, txn::ForceOutcome, FinishRecovery, sagas::CompleteStep,
                 sagas::CompensateStep, sagas::AbortSaga, sagas::AdministerSaga, sagas::AddStep,
                 sagas::CloseSaga, sagas::FireTimer, sagas::SignalSaga, sagas::ExpireKeys, locks::Record,
                 access::Record, DeclareMembers, RemoveMember, registered::Record, Placement, RecordBackup,
                 RememberedResource, ForgetResource>;

[[nodiscard]] std::string encode(const Command& command);
// Returns nothing if the bytes are malformed, or use a command or field that this binary does not know.
[[nodiscard]] std::optional<Command> decode(std::string_view bytes);
// Returns the object that the command changes, for error messages: "saga ID", "transaction XID" and so on.
[[nodiscard]] std::string describe_object(const Command& command);
// Returns whether the bytes encode an UpdateMember, without decoding them.
[[nodiscard]] bool is_update_member(std::string_view bytes);

}  // namespace vow::machine
