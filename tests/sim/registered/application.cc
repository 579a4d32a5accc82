#include "tests/sim/registered/application.h"

#include <algorithm>
#include <optional>

#include "coordinator/service/types/routes.h"

namespace vow::sim::coordinator {

void Application::settle() {
  remaining_ = 2;
  Behavior& behavior = shared_.behavior;
  behavior = {.think_time = behavior.think_time, .work_time = behavior.work_time, .max_timeout_ms = 5'000};
}

void Application::on_start() {
  connection_id_ = 1 + random_.below(1'000'000'000);
  std::vector<services::ServedResource> routes;
  routes.push_back({services::route_name(application_, services::any_route)});
  for (const auto& store : shared_.stores) {
    // Without its resources, as after seata-go reconnects, the process is reached only through the fallback routes.
    if (random_.chance(0.2)) continue;
    routes.push_back({services::route_name(application_, store->resource())});
    routes.push_back({services::route_name(services::any_route, store->resource())});
  }
  keep_session(std::move(routes), connection_id_, application_);
  schedule_transaction();
}

void Application::on_crash() {
  Client::on_crash();
  for (const auto& store : shared_.stores) store->unlock(*this);
}

void Application::schedule_transaction() {
  if (!is_finished()) after(jitter(random_, shared_.behavior.think_time), [this] { start_transaction(); });
}

void Application::start_transaction() {
  const auto timeout_ms = static_cast<std::uint32_t>(random_.between(1, shared_.behavior.max_timeout_ms));
  begin(application_, timeout_ms, [this](const std::optional<txn::Xid>& xid) {
    if (!xid) return schedule_transaction();
    xid_ = *xid;
    shared_.registry.transactions.push_back(xid_);
    ++world_.counters.transactions;
    steps_left_ = random_.below(6);
    end_branch(true);
  });
}

void Application::end_branch(bool succeeded) {
  if (!succeeded && !random_.chance(shared_.behavior.ignore_failure)) return end_transaction(false);
  Time delay = random_.below(shared_.behavior.work_time + 1);
  if (random_.chance(shared_.behavior.linger) && leader_clock_ms() + 50 < xid_.deadline_ms()) {
    const std::uint64_t left_ms = std::min<std::uint64_t>(xid_.deadline_ms() - leader_clock_ms(), 5'000);
    delay = (left_ms - 30) * millisecond + random_.below(60 * millisecond);
  }
  after(delay, [this] { run_next_step(); });
}

void Application::run_next_step() {
  maybe_give_up();
  if (steps_left_ == 0) return end_transaction(random_.chance(0.7));
  --steps_left_;
  BranchStore& store = *shared_.stores[random_.below(shared_.stores.size())];
  if (random_.chance(0.02)) return provoke_deadlock(store);
  const std::uint64_t kind = random_.below(10);
  if (kind < 5) return run_at(store);
  if (kind < 6) return run_without_rows(store, registered::Protocol::tcc);
  if (kind < 7) return run_without_rows(store, registered::Protocol::saga_annotation);
  if (kind < 8) return run_without_rows(store, registered::Protocol::xa);
  if (kind < 9) return read_for_update(store);
  call_participant();
}

// Models a caller whose own timeout has expired while this process continues.
void Application::maybe_give_up() {
  if (random_.chance(shared_.behavior.give_up)) conclude(xid_, false, [](const auto&) {});
}

void Application::end_transaction(bool commit) {
  conclude(xid_, commit, [this](const std::optional<wire::RegisteredStatus>& status) {
    if (status && remaining_ > 0) --remaining_;
    schedule_transaction();
  });
}

registered::Register Application::make_branch(registered::Protocol protocol, const BranchStore& store) {
  registered::Register branch{.xid = xid_,
                              .branch_id = 1 + random_.below(999'999'999),
                              .protocol = protocol,
                              .resource = store.resource(),
                              .application = application_,
                              .connection_id = connection_id_,
                              .data = "initial"};
  if (protocol == registered::Protocol::at) branch.row_hashes = store.pick_rows(random_);
  return branch;
}

void Application::run_at(BranchStore& store) {
  const registered::Register branch = make_branch(registered::Protocol::at, store);
  if (!store.lock(branch.row_hashes, *this)) return end_branch(true);  // skips the statement
  register_at(store, branch, 3);
}

// The client keeps the database's locks while it retries. Each attempt is a new request, with a new branch id.
void Application::register_at(BranchStore& store, const registered::Register& branch,
                              std::uint32_t attempts) {
  register_branch(branch, [this, &store, branch, attempts](wire::BranchResult::type result) {
    if (result == wire::BranchResult::locked && attempts > 1) {
      registered::Register next = branch;
      next.branch_id = 1 + random_.below(999'999'999);
      return register_at(store, next, attempts - 1);
    }
    after(random_.below(shared_.behavior.work_time + 1), [this, &store, branch, result] {
      const BranchRef ref{branch.xid, branch.branch_id};
      const bool is_registered = result == wire::BranchResult::ok;
      const bool has_written = is_registered && store.finish_phase_one(ref, branch.row_hashes, *this);
      if (is_registered && !has_written) world_.record_event(Rare::phase_one_after_rollback);
      if (has_written && random_.chance(shared_.behavior.change_row)) store.block(ref);
      store.unlock(*this);
      end_branch(has_written);
    });
  });
}

void Application::run_without_rows(BranchStore& store, registered::Protocol protocol) {
  const registered::Register branch = make_branch(protocol, store);
  register_branch(branch, [this, &store, branch](wire::BranchResult::type result) {
    if (result != wire::BranchResult::ok) return end_branch(false);
    after(random_.below(shared_.behavior.work_time + 1),
          [this, &store, branch] { work_on_registered(store, branch); });
  });
}

// A TCC branch or a saga annotation reports more context after its action. An XA branch may fail or be
// read-only instead of preparing.
void Application::work_on_registered(BranchStore& store, const registered::Register& branch) {
  registered::UpdateBranch update{.xid = branch.xid, .branch_id = branch.branch_id};
  if (branch.protocol == registered::Protocol::xa && random_.chance(0.3)) {
    update.withdrawal =
        random_.chance(0.5) ? registered::Withdrawal::failed : registered::Withdrawal::read_only;
  } else {
    const bool succeeded = store.finish_phase_one({branch.xid, branch.branch_id}, {}, *this);
    if (!succeeded || branch.protocol == registered::Protocol::xa) return end_branch(succeeded);
    update.data = "tried";
  }
  const bool has_failed = update.withdrawal == registered::Withdrawal::failed;
  update_branch(update, [this, has_failed](wire::BranchResult::type result) {
    end_branch(result == wire::BranchResult::ok && !has_failed);
  });
}

// Models SELECT FOR UPDATE in a transaction, and @GlobalLock outside of one.
void Application::read_for_update(BranchStore& store) {
  registered::Register query = make_branch(registered::Protocol::at, store);
  if (random_.chance(0.5)) query.xid = {};
  if (!store.lock(query.row_hashes, *this)) return end_branch(true);
  query_rows(query, [this, &store, query](wire::BranchResult::type result) {
    if (result == wire::BranchResult::ok) {
      world_.record_event(Rare::rows_reported_free);
      store.check_isolated(query.row_hashes, query.xid);
    }
    store.unlock(*this);
    end_branch(true);
  });
}

// Random steps almost never close a cycle of waits. Here the transaction and a second one each lock a new row, and then
// request each other's. The rows are not in the database, so the branches write nothing.
void Application::provoke_deadlock(const BranchStore& store) {
  const auto lock_row = [this, &store](const txn::Xid& xid, const txn::Xid& row_of, BranchHandler done) {
    registered::Register branch = make_branch(registered::Protocol::at, store);
    branch.xid = xid;
    branch.row_hashes = {registered::RowHash{row_of.begin_ms, row_of.sequence}};
    register_branch(branch, std::move(done));
  };
  begin(application_, shared_.behavior.max_timeout_ms, [this, lock_row](const std::optional<txn::Xid>& xid) {
    if (!xid) return end_branch(true);
    shared_.registry.transactions.push_back(*xid);
    ++world_.counters.transactions;
    const auto cross = [this, lock_row, other = *xid](wire::BranchResult::type) {
      lock_row(other, xid_, [this, other](wire::BranchResult::type result) {
        conclude(other, result == wire::BranchResult::ok, [](const auto&) {});
      });
      lock_row(xid_, other,
               [this](wire::BranchResult::type result) { end_branch(result == wire::BranchResult::ok); });
    };
    lock_row(xid_, xid_,
             [lock_row, cross, other = *xid](wire::BranchResult::type) { lock_row(other, other, cross); });
  });
}

// HTTP does not duplicate a request, so the participant ignores the copies.
void Application::call_participant() {
  const std::vector<Participant*>& participants = shared_.registry.participants;
  Participant* const to = participants[random_.below(participants.size())];
  WorkRequest request{.xid = xid_, .branch = *txn::BranchName::parse("b" + std::to_string(steps_left_))};
  if (random_.chance(0.2))
    request.kind = random_.chance(0.5) ? WorkRequest::Kind::reads_only : WorkRequest::Kind::refuses;
  call<WorkReply>(
      to->id(), timeouts_.request,
      [to, request,
       has_arrived = std::make_shared<bool>(false)](const std::function<void(WorkReply)>& reply) {
        if (!std::exchange(*has_arrived, true))
          to->receive([to, request, reply] { to->work(request, reply); });
      },
      [this](const std::optional<WorkReply>& reply) {
        if (reply && reply->done && !reply->reads_only) {
          world_.record_event(Rare::sdk_branch_joined);
          registered_checker_.check_voted({xid_, reply->preparation});
        }
        end_branch(reply && reply->done);
      });
}

void Application::on_command(const services::Command& command) {
  const BranchRef ref{command.xid, static_cast<std::uint64_t>(command.branch->branch_id)};
  world_.trace.line("{} receives {} {}", name(), txn::name(command.action), brief(ref));
  registered_checker_.check_command(ref, command.action == txn::Action::commit, command.branch->data);
  registered_checker_.check_route(ref, application_, command.resource);
  registered_checker_.check_protocol(ref, command.branch->protocol);
  after(random_.below(shared_.behavior.work_time + 1), [this, command] { execute(command); });
}

void Application::execute(const services::Command& command) {
  const BranchRef ref{command.xid, static_cast<std::uint64_t>(command.branch->branch_id)};
  const auto store = std::ranges::find(shared_.stores, command.resource,
                                       [](const auto& candidate) { return candidate->resource(); });
  const bool is_xa = command.branch->protocol == wire::BranchProtocol::xa;
  const BranchStore::Status status =
      random_.chance(shared_.behavior.fail_command)
          ? BranchStore::Status::failed
          : (*store)->finish_phase_two(ref, is_xa, command.action == txn::Action::commit);
  services::Report result{.xid = command.xid,
                          .key = command.key,
                          .action = command.action,
                          .completed = status == BranchStore::Status::done,
                          .error = status == BranchStore::Status::done ? "" : "the branch has failed"};
  if (status == BranchStore::Status::blocked) result.failure = wire::BranchFailure::permanent;
  if (status == BranchStore::Status::unknown) result.failure = wire::BranchFailure::unknown_branch;
  report({result});
}

}  // namespace vow::sim::coordinator
