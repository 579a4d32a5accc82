// What clients and operators may ask of a coordinator, and what they are told.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/common/base/ids.h"
#include "coordinator/common/base/result.h"
#include "coordinator/common/types/verdict.h"
#include "coordinator/service/types/work_key.h"
#include "coordinator/state/machine/members.h"
#include "coordinator/state/saga/records.h"
#include "coordinator/state/txn/open_transactions.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

// Why a request was not carried out, unless it is a question about a transaction. The request had no effect,
// except that with `unknown` it may have had one.
struct Problem {
  enum class Code : std::uint8_t {
    ask_leader = 1,  // another node leads, at `leader` if that is known
    not_ready = 2,   // nobody leads yet, or the leader is still starting: try again soon
    overloaded = 3,  // a limit is reached: try again later
    invalid = 4,     // `what` says why
    no_session = 5,  // never opened in this term, or expired: open another
    not_found = 6,
    unknown = 7,  // it was proposed and may or may not take effect: ask again
  };
  Code code = Code::invalid;
  std::string what;
  std::string leader;  // the client address of the leader, if it is known
};
using Code = Problem::Code;
[[nodiscard]] std::string_view name(Code code);
[[nodiscard]] inline Failure<Problem> reject(Code code, std::string what) {
  return {{code, std::move(what), {}}};
}

// A resource that a client's process serves.
struct Served {
  std::string resource;
  std::uint32_t weight = 1;  // for the weighted policy
};

struct OpenSession {
  std::string process;         // for people: "payments/7f3a@host"
  std::vector<Served> serves;  // empty: it only begins transactions
  std::uint64_t owner = 0;     // of sagas: drawn by the process, the same in all of its sessions
};

// What a client needs to create xids by itself.
struct SessionOpened {
  txn::SessionNumber session;
  std::uint32_t cell = 0;
  std::uint32_t incarnation = 0;
  Term term;
  std::uint64_t clock_ms = 0;          // the leader's term clock, now
  std::uint32_t expires_after_ms = 0;  // of silence
  std::uint32_t timeout_s_max = 0;
};

struct Begun {
  txn::Xid xid;
};

template <class Answer>
using Done = std::function<void(Result<Answer, Problem>)>;
using HistoryDone = Done<wire::History>;
using wire::SagaStands;
using SagaStandsDone = Done<SagaStands>;

// What happened to a command. A command without a report is repeated, unless it is a saga's: see saga_service.h.
struct Report {
  txn::Xid xid;
  WorkKey key;
  txn::Action action = txn::Action::commit;
  bool done = false;       // finished, durably
  std::string error;       // not done: why
  bool elsewhere = false;  // not done, and this instance cannot do it: another one should
  bool refused = false;    // a step of a saga: not done, and never will be
  std::string output{};    // a step that is done: what it returns
};

struct Poll {
  txn::SessionNumber session;
  std::uint32_t commands_max = 1000;
  std::uint32_t wait_ms = 20'000;  // how long to wait for the first command
  std::uint64_t over = 0;  // the number of its connection; 0: a connection whose closing is not reported
};

// What a participant is told of a saga's step that it is to do or undo.
struct StepToDo {
  std::string saga;
  std::string name;
  std::string input;        // JSON
  bool may_refuse = false;  // then it promises that nothing of the step will happen
  bool may_be_undone = false;
  bool by_hand = false;  // to undo: an operator has done it
  std::optional<std::string>
      output{};  // to undo: what it returned; none: it is not on record that it was done
};

struct Command {
  txn::Action action = txn::Action::commit;
  txn::Xid xid;
  WorkKey key;
  std::string resource;  // of a saga's step: who does it, "hotels/book"
  std::uint32_t attempt = 1;
  std::optional<StepToDo> step{};
};

struct Polled {
  std::uint64_t clock_ms = 0;
  Term term;
  std::vector<Command> commands;
};
using PollDone = Done<Polled>;

struct Commit {
  txn::Xid xid;
  std::vector<txn::Preparation> named;
  // Wait until every branch has confirmed, at most this long; 0: answer at the decision.
  std::uint32_t wait_finished_ms = 0;
  // They begin if, and only if, the transaction is committed.
  std::vector<sagas::Definition> sagas{};
  std::string name{};  // for people
  // It is a step of a saga, or undoes one. So it is committed only if the saga still wants that.
  std::optional<sagas::StepDecided> step{};
};

struct Rollback {
  txn::Xid xid;
  // Wait until every branch has undone its work, at most this long.
  std::uint32_t wait_finished_ms = 0;
  // For people.
  std::string name{};
  std::string why{};
};
using AnswerDone = std::function<void(const txn::Answer&)>;

// The interface file, thrift/client.thrift, defines what people are shown.
using wire::BranchShown;
using wire::ResourceShown;
using wire::SagaShown;
using wire::SessionShown;
using wire::TransactionShown;
// Its numbers are signed. Ours are far below 2^63.
template <class Number>
[[nodiscard]] constexpr std::int64_t number(Number of) {
  return static_cast<std::int64_t>(of);
}

struct SagaFilter {
  std::string state;  // empty: all
  std::string name;   // empty: all
  std::size_t limit = 100;
  bool unfinished = false;
  sagas::SagaId after{};
};

struct TransactionFilter {
  std::string state;     // empty: all
  std::string resource;  // empty: all
  std::size_t limit = 100;
  bool unfinished = false;
  txn::Xid after{};
};

// One figure for operators' monitoring. A histogram has `buckets`: upper bounds and how many fell below each.
struct Metric {
  enum class Kind : std::uint8_t { counter, gauge, histogram };
  std::string name;  // vow_..., its unit last
  std::string help;
  Kind kind = Kind::gauge;
  std::map<std::string, std::string> labels;
  double value = 0;  // histogram: the sum
  std::vector<std::pair<double, std::uint64_t>> buckets{};
};

// One condition that must hold for a node to be ready.
struct Check {
  std::string name;
  bool ok = false;
  std::string detail;  // one sentence, for people
};

using MemberAddresses = machine::MemberAddresses;

struct OperatorWord {
  std::string who;
  std::string why;
};

}  // namespace vow::services
