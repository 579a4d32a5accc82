// The messages of the commit protocol between participants and the leader.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/types/branch.h"
#include "common/types/named_enum.h"
#include "common/types/xid.h"

namespace vow::txn {

enum class VoteKind : std::uint8_t { prepared = 1, read_only = 2, refused = 3, withdrawn = 4 };

// The error that has kept a branch from preparing. The text comes from a participant, and is not trusted.
struct Refusal {
  std::string code;
  std::string message;
  std::string remedy;
  bool retryable = false;
};

struct Vote {
  Xid xid;
  Preparation preparation;
  std::string resource;
  VoteKind vote_kind = VoteKind::prepared;
  SessionNumber session;         // the voter, which may hold the connection; 0 if it does not poll
  std::uint64_t enlistment = 0;  // the enlistment number, if the branch is shared
  bool is_stateless = false;     // the voter leaves phase two to other processes
  std::int64_t table_id = 0;     // identifies the database of such a voter, unless it is 0
  std::shared_ptr<const Refusal> error{};
};

// A branch that has not voted yet. It has either an enlistment number or a nonce:
//
// - With the number, several calls share the branch. It votes when it receives a prepare command.
// - With the nonce, the branch *votes late*: its service responds to the caller first, and then votes by itself.
struct Enlistment {
  Xid xid;
  BranchName branch;
  std::string resource;
  SessionNumber session;
  std::uint64_t enlistment = 0;  // chosen by the instance that holds the branch; differs for each attempt
  Nonce nonce{};
};

// The action of a command to a participant. Saga steps are delivered in the same way as phase two.
VOW_NUMBERED_ENUM(Action, "?",
  prepare = 1,
  commit = 2,
  rollback = 3,
  execute_step = 4,
  compensate_step = 5,
  run_saga = 6
);

struct Instruction {
  Action action = Action::commit;
  Xid xid;
  Preparation preparation;  // has no nonce for prepare
  std::string resource;
  SessionNumber session;  // the session that voted or enlisted
};

// The role of a caller that queries an outcome.
enum class CallerRole : std::uint8_t {
  involved,  // a prepared branch, or the initiator while finishing; aborts an unseen transaction
  watcher,   // any other caller; the query has no effect
};

}  // namespace vow::txn
