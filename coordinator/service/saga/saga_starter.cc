#include "coordinator/service/saga/saga_starter.h"

#include <fmt/format.h>

#include "common/base/bug_injection.h"
#include "common/base/strings.h"
#include "common/types/generated_key.h"
#include "coordinator/service/types/http_step_client.h"

namespace vow::services {
namespace {

// The decision is proposed immediately, and a short timeout lets the replicas compact it early.
constexpr std::uint32_t start_timeout_s = 1;

}  // namespace

void SagaStarter::start_saga(StartSagaRequest request, SagaStatusCallback done) {
  sagas::Definition& definition = request.definition;
  Start start{definition.principal, definition.key ? std::optional(*definition.key) : std::nullopt,
              request.wait_ms, std::move(done)};

  if (respond_if_duplicate(start)) return;
  if (auto error = check_new_saga(definition)) return start.done(Failure{*std::move(error)});

  // The saga starts with the commit of a transaction without branches.
  const auto begun = transactions_.begin(start_timeout_s, definition.principal);
  if (!begun) return start.done(Failure{begun.error()});

  CommitRequest commit{.xid = begun->xid, .preparations = {}};
  commit.sagas.push_back(std::move(definition));
  const RequestContext* const context = start.done.context();
  auto decided = [this, id = sagas::SagaId{begun->xid, 0}, waiting = std::move(start)](
                     const txn::Response& response) { on_decided(id, waiting, response); };
  transactions_.commit(std::move(commit), with_context(context, std::move(decided)));
}

bool SagaStarter::respond_if_duplicate(const Start& start) {
  const sagas::KeyTable::Entry* const first =
      start.key ? leader_.machine.keys().find(start.principal, start.key->key_hash) : nullptr;
  if (first == nullptr) return false;

  if (first->content_hash == start.key->content_hash || VOW_INJECTED_BUG(saga_key_content_ignored)) {
    await_outcome(first->saga, start, /*is_duplicate=*/true);
  } else {
    start.done(reject(Code::conflict,
                      fmt::format("the key {} belongs to saga {}, which has another definition, input or "
                                  "timeout; repeat the first request unchanged, or use a new key",
                                  vow::quoted(start.key->text), to_string(first->saga))));
  }
  return true;
}

std::optional<Error> SagaStarter::check_key_owner(std::optional<std::uint32_t> owner,
                                                  bool is_generated) const {
  // A repetition with a key that names no cluster goes to the home, even if the key was generated.
  if (!owner) {
    return leader_.check_home(is_generated ? "the sagas of clients that do not name it in their endpoints"
                                           : "idempotency keys");
  }

  if (*owner == leader_.machine.decisions().cluster_id()) return std::nullopt;
  return Error{
      Code::wrong_cluster,
      fmt::format("the key was generated for another cluster; send the request to cluster {}", *owner),
      {}};
}

std::optional<Error> SagaStarter::check_new_saga(const sagas::Definition& definition) {
  if (auto message = check_destinations(leader_.http_steps, definition))
    return Error{Code::invalid, *std::move(message), {}};
  if (!definition.key) return std::nullopt;

  // A key is new only if no other cluster and no lost history can have it.
  if (auto error = check_key_owner(cluster_of_key(definition.key->text), definition.key->is_generated))
    return error;
  if (leader_.machine.restore_info().is_recovering && !definition.key->is_generated &&
      !VOW_INJECTED_BUG(restore_accepts_new_keys)) {
    return Error{
        Code::not_ready,
        "the cluster is in recovery mode and accepts no new idempotency key, because the keys that were "
        "used after the backup are lost; an admin ends the mode with `vow recover finish`",
        {}};
  }

  return leader_.ledger.admit(Limit::keys, leader_.ledger.account(definition.principal));
}

void SagaStarter::on_decided(const sagas::SagaId& id, const Start& start, const txn::Response& response) {
  using txn::Verdict;
  if (response.verdict == Verdict::committed) {
    await_outcome(id, start, /*is_duplicate=*/false);
    return;
  }

  // A concurrent start may have taken the key.
  if (response.verdict == Verdict::rolled_back && respond_if_duplicate(start)) return;

  if (response.verdict == Verdict::overloaded) return start.done(Failure{leader_.ledger.last_rejection()});
  if (response.verdict == Verdict::rolled_back || response.verdict == Verdict::invalid) {
    start.done(reject(Code::not_ready,
                      fmt::format("the saga did not start ({}); retry the request", name(response.reason))));
    return;
  }

  // The decision may still be in the log.
  start.done(reject(Code::unknown,
                    fmt::format("saga {} may or may not start; {}", to_string(id),
                                start.key ? "retry with the same key" : "query it before you retry")));
}

// The saga exists, so the call must not fail: the caller would take most errors for a start without effect.
void SagaStarter::await_outcome(const sagas::SagaId& id, const Start& start, bool is_duplicate) {
  auto respond = [id, is_duplicate, done = start.done](Result<SagaStatus, Error> awaited) {
    SagaStatus status;
    status.saga = to_string(id);
    status.state = name(sagas::State::running);
    if (awaited) status = *std::move(awaited);
    status.duplicate = is_duplicate;
    done(std::move(status));
  };
  sagas_.await_saga(id, start.wait_ms, with_context(start.done.context(), std::move(respond)));
}

void SagaStarter::on_applied(const machine::Command& command) {
  if (const auto* record = std::get_if<sagas::SignalSaga>(&command)) on_signal_applied(*record);
  if (std::holds_alternative<sagas::ExpireKeys>(command)) is_expiring_ = false;
}

void SagaStarter::tick() {
  abandon_signals(/*is_all=*/false);
  if (is_expiring_) return;

  // A principal may use at most half of the limit, so keys that are kept beyond the minimum must stay well
  // below that.
  const std::uint64_t now_ms = leader_.local.expiry_clock.read(leader_.monotonic_ms(), leader_.clock_ms());
  const auto expiry = leader_.machine.keys().next_expiry(now_ms, leader_.ledger.usage(Limit::keys).max / 4);
  is_expiring_ = expiry.has_value();
  if (expiry) leader_.propose(machine::Command(*expiry));
}

}  // namespace vow::services
