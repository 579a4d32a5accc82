// What is replicated: the commands that change the state of a cell, and how they are written.
//
// The numbers of kinds are never reused, and a kind never changes its fields. If newer programs need other
// fields, they get a new kind. It is written only once all members have announced that they understand it
// (raft::Configuration::version). docs/formats/commands.md lists the fields.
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

enum class Kind : std::uint8_t {
  decide = 1,
  finish = 2,
  advance = 3,
  force = 4,
  found = 5,
  describe = 6,
  set_time = 7,  // from version 2 on
  // From version 3 on.
  decide_with = 8,
  step_done = 9,
  step_undone = 10,
  turn_back = 11,
  acted = 12,
  add_step = 13,
  complete = 14,
  decide_step = 15,
  // From version 4 on.
  open_lease = 16,
  end_lease = 17,
  acquire = 18,
  release = 19,
  revoke = 20,
};

// Commits a transaction that has a name, with which sagas begin, or that is a step of a saga. The name is for people, and no
// part of the state.
struct DecideWith {
  txn::Decide decide;
  std::string name;
  std::vector<sagas::Begin> sagas;
  std::optional<sagas::StepDecided> step{};
  bool operator==(const DecideWith&) const = default;
};

// The cell's identity. A cell that begins with several members has it in its first snapshot instead.
struct Found {
  std::uint32_t cell = 0;
  std::uint32_t incarnation = 0;
  bool operator==(const Found&) const = default;
};

// Where a member can be reached.
struct Describe {
  NodeId node;
  MemberAddresses addresses;
  bool operator==(const Describe&) const = default;
};

using Command = std::variant<txn::Decide, txn::Finish, txn::Advance, txn::Force, Found, Describe,
                             txn::SetTime, DecideWith, sagas::StepDone, sagas::StepUndone, sagas::TurnBack,
                             sagas::Acted, sagas::AddStep, sagas::Complete, locks::Record>;

[[nodiscard]] std::string encode(const Command& command);
[[nodiscard]] std::string encode(const txn::Decide& decide);
// None if the bytes are not a command that this program knows.
[[nodiscard]] std::optional<Command> decode(std::string_view bytes);

}  // namespace vow::machine
