// Requests and responses of the coordinator's services.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/containers/boxed.h"
#include "common/types/labels.h"
#include "common/types/metric.h"
#include "common/types/verdict.h"
#include "coordinator/service/types/page.h"
#include "coordinator/service/types/request_context.h"
#include "coordinator/service/types/work_key.h"
#include "coordinator/state/machine/members.h"
#include "coordinator/state/saga/records.h"
#include "coordinator/state/txn/messages.h"
#include "thrift/gen/client/client_types.h"

namespace vow::services {

// The failure of a request. (Transaction outcomes use txn::Response instead.) The request had no effect,
// unless the code is `unknown`.
struct Error {
  enum class Code : std::uint8_t {
    not_leader = 1,  // another node is the leader; see `leader`
    not_ready = 2,   // no leader yet, or the leader is starting; retry soon
    overloaded = 3,  // a limit is reached; retry later
    invalid = 4,     // see `message`
    no_session = 5,  // expired, or not opened in this term; open a new session
    not_found = 6,
    unknown = 7,          // proposed, and may or may not take effect
    unauthenticated = 8,  // the credentials are missing, invalid, revoked or expired
    forbidden = 9,        // the principal lacks a role, a name or the ownership
    conflict = 10,        // the idempotency key belongs to a saga with other content
    wrong_cluster = 11,   // only the home cluster serves the request
  };
  Code code = Code::invalid;
  std::string message;
  std::string leader;  // the client address of the leader, if it is known
};
using Code = Error::Code;
[[nodiscard]] inline Failure<Error> reject(Code code, std::string message) {
  return {{code, std::move(message), {}}};
}

// A resource that a client's process serves.
struct ServedResource {
  std::string resource;
  std::uint32_t weight = 1;  // for the weighted policy
};

// Returns the resource that a process serves by defining a saga as code. Grants name it too.
[[nodiscard]] inline std::string saga_resource(const std::string& saga_name) { return "saga:" + saga_name; }
[[nodiscard]] inline bool is_saga_resource(const std::string& resource) {
  return resource.starts_with("saga:");
}

struct OpenSessionRequest {
  std::string process;                     // for display, e.g. "payments/7f3a@host"
  std::vector<ServedResource> resources;   // empty if the client only initiates transactions
  std::shared_ptr<const Caller> caller{};  // null if authentication is disabled
  std::optional<wire::KnownEpoch> known_epoch{};
  std::vector<std::int32_t> superseded_incarnations{};
  // For a participant in registered transactions, whose `resources` are routes (routes.h): its connection id,
  // or 0.
  std::optional<std::uint64_t> participant_id{};
  std::string host{};         // of such a participant, for its quotas
  bool is_agent = false;      // the process can only finish prepared `xa` branches
  bool is_stateless = false;  // the process can execute everything else
  bool is_optional = false;   // the session only saves round trips
};

struct ReconcileRequest {
  wire::ReconcileRequest scan;
  std::set<txn::Xid> protected_xids{};       // transactions that the caller has no right to abort
  std::set<std::string> foreign_branches{};  // names that no decision lists for the scanned resource
  std::string principal{};                   // empty if authentication is disabled
};

struct CheckDatabaseRequest {
  wire::CheckDatabaseRequest check;
  std::string principal{};  // empty if authentication is disabled
};

// The parameters that a client needs to generate xids locally.
struct OpenSessionResponse {
  txn::SessionNumber session;
  std::uint32_t cluster_id = 0;
  std::uint32_t incarnation = 0;
  Term term;
  std::uint64_t clock_ms = 0;          // current time of the leader's term clock
  std::uint32_t expires_after_ms = 0;  // without a heartbeat
  std::uint32_t max_timeout_s = 0;
  std::uint32_t epoch = 0;
  std::vector<std::uint32_t> superseded_incarnations{};
  std::uint32_t home_cluster_id = 0;
  bool drained = false;
};

struct BeginResponse {
  txn::Xid xid;
};

template <class Response>
using Callback = Responder<Result<Response, Error>>;
using HistoryCallback = Callback<wire::SearchHistoryResponse>;
using wire::SagaStatus;
using SagaStatusCallback = Callback<SagaStatus>;

// The result of a command. A command without a report is retried; see delivery.h for saga steps.
struct Report {
  txn::Xid xid;
  WorkKey key;
  txn::Action action = txn::Action::commit;
  bool completed = false;  // the result is durable
  std::string error;       // set on failure
  bool reassign = false;   // on failure: this instance cannot execute the command, so another should
  bool refused = false;    // saga step only: failed permanently and had no effect
  std::string output{};    // result of a completed step
  wire::BranchFailure::type failure = wire::BranchFailure::retryable;  // registered branch only
};

struct PollRequest {
  txn::SessionNumber session;
  std::uint32_t max_commands = 1000;
  std::uint32_t wait_ms = 20'000;   // maximum wait for the first command
  std::uint64_t connection_id = 0;  // 0 if the closing of the connection is not reported
  std::optional<bool> drained{};    // the value that the client knows; the poll ends if it is outdated
  bool is_pooled = false;           // each poll of the session has another `connection_id`
};

struct Command {
  txn::Action action = txn::Action::commit;
  txn::Xid xid;
  WorkKey key;
  std::string resource;  // for a saga step, its call, e.g. "hotels/book"
  std::uint32_t attempt = 1;
  std::optional<wire::StepTask> step{};
  Boxed<wire::RunTask> run{};
  Boxed<wire::BranchTask> branch{};  // for a Seata client's branch
  std::string traceparent{};
};

struct PollResponse {
  std::uint64_t clock_ms = 0;
  Term term;
  std::vector<Command> commands;
  std::uint32_t epoch = 0;
  bool drained = false;
};
using PollCallback = Callback<PollResponse>;

struct CommitRequest {
  txn::Xid xid;
  std::vector<txn::Preparation> preparations;
  // Maximum wait for all branches to confirm. With 0, responds as soon as the transaction is decided.
  std::uint32_t wait_finished_ms = 0;
  // Sagas that start if and only if the transaction commits.
  std::vector<sagas::Definition> sagas{};
  std::string name{};  // for display
  // Set if the transaction executes or compensates a saga step. It then commits only if the saga still needs
  // that step.
  std::optional<sagas::TransactionalStep> step{};
  Labels labels{};
  std::string traceparent{};       // valid or empty; the default is that of the RequestContext
  std::vector<txn::Vote> votes{};  // of the initiator's branches, for the same xid
};

struct RollbackRequest {
  txn::Xid xid;
  // Maximum wait for all branches to roll back.
  std::uint32_t wait_finished_ms = 0;
  // For display.
  std::string name{};
  std::string reason{};
  Labels labels{};
  std::string traceparent{};  // as in CommitRequest
};
using OutcomeCallback = Responder<const txn::Response&>;
// Defers the response to a call, and returns the callback that completes the call. A call that usually
// responds immediately takes this instead of the callback, whose creation allocates memory.
using DeferOutcome = std::function<OutcomeCallback()>;

struct StartSagaRequest {
  sagas::Definition definition{};  // with its principal and key
  std::uint32_t wait_ms = 0;       // maximum wait for the saga to finish
};

struct SignalRequest {
  std::optional<sagas::SagaId> saga{};  // if absent, the next four members select the saga
  std::string saga_name{};              // for authorization
  sagas::Digest key_hash{};
  std::optional<std::uint32_t> key_owner{};  // the cluster that a generated key names
  std::string principal{};
  std::string name{};
  std::string body{};  // JSON, or empty
};

// The display types are defined in thrift/client.thrift.
using wire::BranchInfo;
using wire::ResourceInfo;
using wire::SagaInfo;
using wire::SessionInfo;
using wire::TransactionInfo;
// Converts to Thrift's signed integer. All values are far below 2^63.
template <class Number>
[[nodiscard]] constexpr std::int64_t number(Number value) {
  return static_cast<std::int64_t>(value);
}

struct SagaFilter {
  std::string state;  // empty matches all
  std::string name;   // empty matches all
  std::size_t limit = 100;
  bool unfinished = false;
  sagas::SagaId after{};
  std::string label{};                            // empty matches all
  std::string key{};                              // empty matches all
  ListSection section = ListSection::unfinished;  // of `after`
};

struct TransactionFilter {
  std::string state;     // empty matches all
  std::string resource;  // empty matches all
  std::size_t limit = 100;
  bool unfinished = false;
  txn::Xid after{};
  std::string label{};                            // empty matches all
  txn::Xid first_attempt{};                       // matches even without the label
  ListSection section = ListSection::unfinished;  // of `after`
  std::size_t max_bytes = max_page_bytes;
};

// A readiness check.
struct Check {
  std::string name;
  bool ok = false;
  std::string detail;  // human-readable
};

using MemberAddresses = machine::MemberAddresses;

}  // namespace vow::services
