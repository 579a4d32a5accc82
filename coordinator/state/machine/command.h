// The commands that change the replicated state, and their encoding (docs/formats/commands.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "coordinator/state/lock/records.h"
#include "coordinator/state/machine/members.h"
#include "coordinator/state/saga/records.h"
#include "coordinator/state/txn/decision.h"

namespace vow::machine {

// Commits a transaction, which may also start sagas or be a step of one.
struct Decide : txn::Decide {
  std::string name{};  // for display; not part of the state
  std::vector<sagas::Begin> sagas{};
  std::optional<sagas::StepDecided> step{};
  bool operator==(const Decide&) const = default;
};

// Sets the identity of the cluster. A cluster that starts with several members has it in its first snapshot
// instead.
struct Found {
  std::uint32_t cell = 0;
  std::uint32_t incarnation = 0;
  bool operator==(const Found&) const = default;
};

// Sets the advertised addresses of a member.
struct Describe {
  NodeId node;
  MemberAddresses addresses;
  bool operator==(const Describe&) const = default;
};

using Command = std::variant<Decide, txn::Finish, txn::Advance, txn::Force, Found, Describe, txn::SetTime,
                             sagas::StepDone, sagas::StepUndone, sagas::TurnBack, sagas::Acted,
                             sagas::AddStep, sagas::Complete, locks::Record>;

[[nodiscard]] std::string encode(const Command& command);
// Encodes a decision without a name, sagas or a step.
[[nodiscard]] std::string encode(const txn::Decide& decide);
[[nodiscard]] std::string encode(const Decide& decide);
// Returns nothing if the bytes are malformed, or use a command or field that this binary does not know.
[[nodiscard]] std::optional<Command> decode(std::string_view bytes);
// Returns whether the bytes encode an UpdateMember, without decoding them.
[[nodiscard]] bool is_describe(std::string_view bytes);

}  // namespace vow::machine
