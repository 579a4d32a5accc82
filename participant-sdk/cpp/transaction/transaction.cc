#include "participant-sdk/cpp/transaction/transaction.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/types/labels.h"
#include "common/types/xid.h"
#include "participant-sdk/cpp/lock/locks.h"
#include "participant-sdk/cpp/support/errors.h"

#include "vow/sql.h"

namespace vow::sdk {
namespace {

// Checks the labels, and disables sharing, which applies only to served calls: the initiator never receives a
// prepare command.
run_options for_initiator(run_options options) {
  // The coordinator would reject the commit and the rollback. One label is reserved for retries.
  const auto is_valid = [](const auto& label) { return is_valid_label(label.first + '=' + label.second); };
  if (options.labels.size() >= max_labels || !std::ranges::all_of(options.labels, is_valid)) {
    throw bad_options(
        "run_options::labels is invalid",
        "pass at most 15 labels of at most 128 bytes, whose names have only letters, digits, _, - and .");
  }

  options.share = false;
  options.timeout = bounded(options.timeout);
  options.outcome_timeout = bounded(options.outcome_timeout);
  options.completion_timeout = bounded(options.completion_timeout);
  return options;
}

}  // namespace

Transaction::Transaction(ClientCore& core, std::string name, const run_options& options, const Target& target)
    : core_(core),
      name_(std::move(name)),
      options_(for_initiator(options)),
      deadline_(core.clock().now() + options_.timeout) {
  core_.throw_if_forked();

  if (options_.registered) {
    begin_registered();
  } else {
    begin_native(target);
  }
  xid_ = txn::to_string(issued_xid_);
  start_time_ms_ = issued_xid_.begin_ms;
}

void Transaction::begin_native(const Target& target) {
  while (true) {
    const auto [session, connection] = core_.clusters().connect(target, deadline_, options_.stop);
    if (!connection) throw_unavailable(target);
    session_ = session;

    if (const auto xid = connection->xids->next(options_.timeout, core_.clock().now())) {
      issued_xid_ = *xid;
      return;
    }

    session_->abandon(connection, connection->address);  // sequence numbers exhausted
  }
}

// The xid has cluster id 0, so it belongs to no coordinator.
Transaction::Transaction(ClientCore& core, std::string name, const run_options& options, WithoutCoordinator)
    : core_(core),
      name_(std::move(name)),
      options_(for_initiator(options)),
      deadline_(core.clock().now() + options_.timeout),
      has_coordinator_(false) {
  core_.throw_if_forked();

  const auto now = std::chrono::system_clock::now().time_since_epoch();
  txn::Xid xid;
  xid.begin_ms =
      static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  xid.timeout_s = static_cast<std::uint32_t>(std::clamp<std::int64_t>(
      std::chrono::ceil<std::chrono::seconds>(options_.timeout).count(), 1, txn::Xid::max_timeout_s));
  xid.session = static_cast<std::uint32_t>(core_.random_below(txn::Xid::max_native_session)) + 1;
  xid.sequence = static_cast<std::uint32_t>(core_.random_below(txn::Xid::max_sequence)) + 1;
  xid_ = txn::to_string(xid);
}

void Transaction::require_coordinator() {
  if (has_coordinator_) return;
  needed_coordinator_ = true;
  throw NeedsCoordinator();
}

void Transaction::require_initiator(std::string_view feature) const {
  if (!is_initiator()) {
    throw bad_options(fmt::format("{} is not allowed in a called service", feature),
                      "call it in the process that begins the transaction");
  }
}

void Transaction::require_home(std::string_view feature) {
  if (!core_.clusters().has_several() || (has_coordinator_ && session_ == core_.clusters().home())) return;
  if (!retry_state_) throw needs_home(xid_, name_, feature, "run_options::home in begin()");

  if (retry_state_->saga_cluster) {
    require_coordinator();  // The saga's cluster may be the home.
    throw needs_home(xid_, name_, feature,
                     "saga_options::home, or run_options::home of the transaction that starts the saga");
  }

  retry_state_->needs_home = true;
  needed_coordinator_ = true;
  rollback_reason_ = fmt::format("{} needs the home cluster", feature);
  // Store the failure too, because a before_prepare callback may catch the exception.
  failure_ = std::make_exception_ptr(NeedsCoordinator());
  throw NeedsCoordinator();
}

Transaction::Transaction(ClientCore& core, std::string name, const run_options& options,
                         const Context& context)
    : core_(core),
      name_(std::move(name)),
      options_(options),
      xid_(context.xid),
      path_(context.path),
      remote_resources_(context.held_resources) {
  core_.throw_if_forked();

  const txn::Xid xid = *txn::parse_xid(xid_);
  is_registered_ = xid.is_registered();
  if (is_registered_ && options.share) throw registered_share(xid_, name_);

  // Convert the xid's deadline from the leader's clock to the local one.
  const auto connection = connect_to_cluster(xid.cluster_id);
  const auto now = core_.clock().now();
  start_time_ms_ = context.start_time_ms != 0 ? context.start_time_ms : xid.begin_ms;
  const auto deadline_ms = static_cast<std::int64_t>(xid.deadline_ms());
  const auto leader_now_ms = static_cast<std::int64_t>(connection->xids->clock_ms(now));
  deadline_ = now + std::chrono::milliseconds(deadline_ms - leader_now_ms);
}

std::shared_ptr<Connection> Transaction::connect_to_cluster(std::uint32_t cluster_id) {
  const Target target{.cluster_id = cluster_id};
  const Instant now = core_.clock().now();

  // An unknown id may belong to a cluster that has not responded yet, but the caller must not wait for its
  // outage.
  session_ = core_.clusters().resolve(target, now + std::min(options_.timeout, core_.options().call_timeout),
                                      options_.stop, OnOutage::fail);
  if (session_ == nullptr) throw_unavailable(target);

  const auto is_foreign = [&] { return session_->cluster_id() != 0 && session_->cluster_id() != cluster_id; };
  auto connection =
      is_foreign() ? nullptr : session_->connection(now + options_.timeout, options_.stop, OnOutage::fail);

  // Reject the transaction of an unconfigured cluster, because no decision would reach its branches. A retry
  // may use another cluster.
  if (is_foreign()) throw cluster_not_configured(xid_, name_, cluster_id);
  if (!connection) throw_unavailable(target);
  return connection;
}

void Transaction::await_session() const {
  if (session_->connection(deadline_, options_.stop, OnOutage::fail) != nullptr) return;

  // Leave a deadline that has passed first to the caller, whose error names it.
  if (core_.clock().now() >= deadline_ && !session_->is_unreachable()) return;
  throw_unavailable({.cluster_id = session_->cluster_id()});
}

void Transaction::throw_unavailable(const Target& target) const {
  core_.throw_if_forked();  // A test may have crashed the client meanwhile.
  if (!options_.stop.stop_requested()) core_.clusters().throw_if_denied(target, name_);
  if (options_.stop.stop_requested()) throw stopped(name_);
  throw no_coordinator(name_, core_.clusters().last_error(target));
}

void Transaction::start_span(std::string_view span_name, std::string_view parent) {
  if (core_.tracer() == nullptr) return;
  span_.start(*core_.tracer(), span_name, parent, xid_);
  span_.set("vow.name", name_);
}

void Transaction::set_retry_state(std::shared_ptr<RetryState> retry_state) {
  retry_state_ = std::move(retry_state);
  retry_state_->span.set_xid(xid_);
  start_span("vow.attempt", retry_state_->span.traceparent());

  retry_state_->deadlock_winner.clear();

  // A retry keeps the start time of the first attempt, so that it does not lose every deadlock as the
  // youngest transaction.
  if (retry_state_->start_time_ms != 0) start_time_ms_ = retry_state_->start_time_ms;
  retry_state_->start_time_ms = start_time_ms_;
  if (has_coordinator_ && !retry_state_->first_xid) retry_state_->first_xid = issued_xid_;
}

std::vector<std::string> Transaction::labels() const {
  std::vector<std::string> all;
  for (const auto& [label, value] : options_.labels) all.push_back(fmt::format("{}={}", label, value));
  if (retry_state_ && retry_state_->first_xid.value_or(issued_xid_) != issued_xid_) {
    all.push_back(std::string(retry_label_prefix) + txn::to_string(*retry_state_->first_xid));
  }
  return all;
}

std::string Transaction::start_saga(wire::NewSaga saga, bool on_home) {
  const auto lock = lock_open(name_);
  if (is_registered_) throw registered_saga(xid_);
  require_initiator("start_saga()");
  if (on_home) require_home("a saga with saga_options::home");

  sagas_.push_back(std::move(saga));
  xid_exposed_ = true;
  return xid_ + (sagas_.size() == 1 ? "" : fmt::format(".{}", sagas_.size() - 1));
}

Transaction::~Transaction() {
  try {
    if (state_ == State::active) rollback();
  } catch (...) {
    // An injected crash.
  }
}

Instant Transaction::deadline() const { return core_.clock().to_steady(deadline_); }

std::string Transaction::xid() const {
  const std::lock_guard lock(mutex_);
  return xid_;
}

const std::string& Transaction::expose_xid() {
  const std::lock_guard lock(mutex_);
  xid_exposed_ = true;
  return xid_;
}

Transaction::Operation::Operation(Transaction& owner, std::string subject_name)
    : subject(std::move(subject_name)), owner_(owner) {
  std::unique_lock lock = owner_.lock_open(subject);
  owner_.operations_.push_back(this);

  // Compare the threads, because operations nest: a row operation enlists its database.
  const auto has_same_subject = [&](const Operation* other) { return other->subject == subject; };
  owner_.operation_ended_.wait(
      lock, [&] { return (*std::ranges::find_if(owner_.operations_, has_same_subject))->thread == thread; });
}

Transaction::Operation::~Operation() {
  // Notify under the lock, because the transaction may be destroyed as soon as close() returns.
  const std::lock_guard lock(owner_.mutex_);
  std::erase(owner_.operations_, this);
  owner_.operation_ended_.notify_all();
}

std::unique_lock<std::mutex> Transaction::lock_open(std::string_view subject) const {
  std::unique_lock lock(mutex_);
  if (is_closed_) throw transaction_finished(xid_, subject);
  return lock;
}

void Transaction::close(std::unique_lock<std::mutex> lock) {
  is_closed_ = true;
  if (operations_.empty()) return;

  // The operation's thread has more work to do, so a commit would include only a part of it.
  if (!failure_) {
    failure_ = std::make_exception_ptr(thread_still_running(xid_, name_, operations_.front()->subject));
  }

  // Wait, so that the rollback includes a branch that is beginning, and has the connections to itself. A forked
  // child has no other threads.
  if (!core_.is_owner_process()) return;
  const auto is_own = [](const Operation* running) { return running->thread == std::this_thread::get_id(); };
  operation_ended_.wait(lock, [&] { return std::ranges::all_of(operations_, is_own); });
}

void Transaction::set_rollback_only(std::exception_ptr cause) {
  const std::lock_guard lock(mutex_);
  if (!failure_) failure_ = std::move(cause);
}

WorkScope Transaction::enter_work() {
  return WorkScope([this](const std::exception_ptr& cause) { set_rollback_only(cause); });
}

std::exception_ptr Transaction::rollback_cause() const {
  const std::lock_guard lock(mutex_);
  return failure_;
}

void Transaction::check_deadline(const resource& target) const {
  if (core_.clock().now() >= deadline_) throw deadline_passed(xid_, target.name(), "begin");
}

branch& Transaction::enlist(resource& target, access_mode mode) {
  const Operation operation(*this, target.name());
  const std::string name = branch_name(options_.share ? shared_path : path_, target.name());
  if (branch* const existing = find_branch(target, name)) return *existing;

  try {
    // Begin a shared branch as writable, because a later call may write in it.
    branch& created = begin_branch(target, name, options_.share ? access_mode::read_write : mode);

    // Throw if the transaction was closed meanwhile, because its rollback is about to destroy the branch.
    const auto lock = lock_open(target.name());
    return created;
  } catch (...) {
    set_rollback_only(std::current_exception());
    throw;
  }
}

branch* Transaction::find_branch(const resource& target, const std::string& name) const {
  const auto lock = lock_open(target.name());
  const auto found = std::ranges::find_if(branches_, [&](const Enlisted& b) { return b.id.branch == name; });
  return found == branches_.end() ? nullptr : found->active_branch();
}

branch& Transaction::begin_branch(resource& target, const std::string& name, access_mode mode) {
  bool is_two_phase = false;
  {
    const std::lock_guard lock(mutex_);
    if (!branches_.empty()) require_coordinator();
    check_deadline(target);

    const bool is_known_elsewhere = !is_initiator() || is_registered_ || (xid_exposed_ && has_coordinator_);
    is_two_phase = is_known_elsewhere || !branches_.empty() || !calls_.empty();

    ++xa_branches_;
    if (!tracker_) tracker_ = std::make_shared<WaitTracker>(xid_, start_time_ms_, remote_resources_);
    track_if_distributed();
  }

  const auto make = [&](const preparation& id) {
    return target.database_->begin({.id = id,
                                    .deadline = deadline(),
                                    .mode = mode,
                                    .cancellation = tracker_->cancellation(),
                                    .is_two_phase = is_two_phase});
  };

  // Tell the deadlock tracker while the branch begins, because the begin itself may wait.
  tracker_->begin_enlist(target.name());
  try {
    branch& created =
        options_.share ? enlist_shared(target, name, make) : enlist_as(target, name, mode, make);
    tracker_->end_enlist({target.name(), created.session_id(), name});
    if (mode == access_mode::read_write) lock_conflict_rows(created, target.name());
    return created;
  } catch (...) {
    tracker_->cancel_enlist(target.name());
    throw;
  }
}

bool Transaction::has_read_only_branch(const std::string& resource) const {
  const auto lock = lock_open(resource);
  return std::ranges::any_of(branches_, [&](const Enlisted& b) {
    return b.resource == resource && b.mode == access_mode::read_only;
  });
}

void Transaction::enlist_barrier(resource& target, const MakeBranch& make) {
  std::unique_lock lock = lock_open(target.name());
  require_coordinator();
  const std::string name = barrier_branch_name(path_, target.name(), barrier_branches_);
  ++barrier_branches_;
  lock.unlock();

  // A try has a connection of its own, so its subject is unique.
  const Operation operation(*this, fmt::format("{} (branch {})", target.name(), name));
  try {
    await_session();
    check_deadline(target);
    (void)enlist_as(target, name, access_mode::read_write, make);
  } catch (const error&) {
    set_rollback_only(std::current_exception());
    throw;
  } catch (...) {
    const std::lock_guard failure_lock(mutex_);
    if (!try_failure_) try_failure_ = std::current_exception();
    throw;
  }
}

branch& Transaction::enlist_as(resource& target, std::string name, access_mode mode, const MakeBranch& make) {
  preparation id{xid_, std::move(name), core_.random_nonce()};

  core_.before(step::enlist, target.name());
  auto work = make(id);
  work->keep_alive(target.branch_dependencies());
  branch& added =
      add_branch({.resource = target.name(), .id = std::move(id), .work = std::move(work), .mode = mode});
  core_.after(step::enlist, target.name());
  return added;
}

branch& Transaction::add_branch(Enlisted enlisted) {
  const std::lock_guard lock(mutex_);
  branches_.push_back(std::move(enlisted));
  return *branches_.back().active_branch();
}

bool Transaction::is_transient(const std::exception& thrown) const {
  return std::any_of(branches_.begin(), branches_.end(), [&](const Enlisted& b) {
    return b.active_branch() && b.active_branch()->is_transient(thrown);
  });
}

bool Transaction::sleep_for(std::chrono::milliseconds time) const {
  core_.sleep_for(time, options_.stop);
  return !options_.stop.stop_requested();
}

// A transaction in more than one place can block others in one and wait in another.
void Transaction::track_if_distributed() {
  if (!tracker_) return;
  const bool spans_calls = !is_initiator() || !calls_.empty();
  if (spans_calls) tracker_->set_spans_calls();

  const bool is_distributed = spans_calls || xa_branches_ > 1;
  if (is_distributed && !is_tracked_) {
    is_tracked_ = true;
    core_.watch(tracker_);
  }
}

void Transaction::stop_deadlock_tracking() {
  if (!tracker_ || !core_.is_owner_process()) return;
  const std::string winner = tracker_->finish();
  if (winner.empty()) return;

  const std::string blocked_in = tracker_->self_deadlock();
  if (!blocked_in.empty()) throw self_deadlock(xid_, blocked_in);

  if (retry_state_) retry_state_->deadlock_winner = winner;
  throw deadlock_victim(xid_, name_, winner);
}

std::exception_ptr Transaction::rollback_after(std::exception_ptr thrown) {
  close();
  try {
    if (state_ == State::active) stop_deadlock_tracking();
    std::rethrow_exception(thrown);
  } catch (const error& caught) {
    rollback_reason_ = without_retry_advice(caught);
    thrown = std::current_exception();
  } catch (const std::exception& caught) {
    rollback_reason_ = without_retry_advice(caught);
    if (is_transient(caught)) thrown = std::make_exception_ptr(transient(xid_, name_, rollback_reason_));
  } catch (...) {
    // An application-defined exception is passed on unchanged.
  }

  span_.set_error(thrown);
  rollback();
  if (escaped_work_) thrown = escaped_work_;
  span_.finish_after(thrown);  // if the commit or the vote has failed
  return thrown;
}

void Transaction::throw_if_work_escaped() const {
  if (escaped_work_) std::rethrow_exception(escaped_work_);
}

std::pair<std::uint32_t, headers> Transaction::next_call(std::string_view host, access_mode mode) {
  if (!host.empty() && has_prepared_branch_at(host)) {
    core_.warn_once(fmt::format(
        "a transaction calls {} again, and that call cannot see or change what the earlier one wrote; if it "
        "needs to, serve both with the option share, and send them over one keep-alive connection",
        host));
  }

  const auto lock = lock_open("another service");
  require_coordinator();

  const auto index = static_cast<std::uint32_t>(calls_.size());
  calls_.push_back({.path = call_path(path_, index)});
  if (mode == access_mode::read_write) calls_.back().host = host;
  track_if_distributed();
  if (is_registered_) aborts_on_failure_ = true;

  // Send TX_XID in a native transaction too. A Seata service then fails instead of committing on its own.
  headers request;
  request.emplace(seata_header, xid_);
  request.emplace(context_header, encode(Context{xid_, calls_.back().path, start_time_ms_,
                                                 tracker_ ? tracker_->held_resources() : remote_resources_}));
  if (!span_.traceparent().empty()) request.emplace(traceparent_header, span_.traceparent());
  return {index, std::move(request)};
}

std::pair<std::uint32_t, headers> Transaction::next_seata_call(std::string_view target) {
  auto [index, request] = next_call(/*host=*/{}, access_mode::read_write);

  // Record the call as failed, so that the transaction cannot commit without the service's work.
  if (!is_registered_) {
    const misuse failure = seata_needs_registered(xid_, target);
    fail_call(index, std::make_exception_ptr(failure));
    throw failure;
  }

  const std::lock_guard lock(mutex_);
  calls_[index].is_seata = true;
  return {index, std::move(request)};
}

bool Transaction::is_seata_call(std::uint32_t call_index) const {
  const std::lock_guard lock(mutex_);
  return calls_[call_index].is_seata;
}

bool Transaction::has_prepared_branch_at(std::string_view host) const {
  const auto is_prepared = [](const preparation& id) { return id.nonce != 0 && !id.is_barrier(); };
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(calls_, [&](const Call& call) {
    return call.host == host && std::ranges::any_of(call.branches, is_prepared);
  });
}

void Transaction::complete_call(std::uint32_t call_index, const headers& response_headers) {
  note_success(call_index);
  if (is_seata_call(call_index)) {
    mark_completed(call_index, {});
    return;
  }

  const std::string* const listed = find_header(response_headers, branches_header);
  auto branches = listed != nullptr ? parse_branches(*listed, xid_) : std::nullopt;
  if (branches) {
    mark_completed(call_index, *std::move(branches));
    return;
  }

  const std::string problem = listed != nullptr ? fmt::format("{} is '{}'", branches_header, *listed)
                                                : fmt::format("the header {} is missing", branches_header);
  const rolled_back failure = bad_response(xid_, problem);
  fail_call(call_index, std::make_exception_ptr(failure));
  throw failure;
}

// The service takes a second request with the same headers for a duplicate, and replays its first response.
void Transaction::note_success(std::uint32_t call_index) {
  const std::lock_guard lock(mutex_);
  Call& call = calls_[call_index];
  const bool is_repeated = call.completed && call.has_succeeded;
  call.has_succeeded = true;
  if (!is_repeated) return;

  const misuse failure = call_reused(xid_);
  if (!failure_) failure_ = std::make_exception_ptr(failure);
  throw failure;
}

bool Transaction::complete_expected_call(std::uint32_t call_index, const headers& response_headers) {
  // A Seata service may have registered branches before it failed.
  if (is_seata_call(call_index)) return false;

  const std::string* const listed = find_header(response_headers, branches_header);
  auto branches = listed != nullptr ? parse_branches(*listed, xid_) : std::nullopt;

  // Accept only shared branches. A prepared one would commit work of the failed request.
  const auto is_shared = [](const preparation& id) { return id.nonce == 0; };
  if (!branches || !std::ranges::all_of(*branches, is_shared)) return false;

  mark_completed(call_index, *std::move(branches));
  return true;
}

void Transaction::mark_completed(std::uint32_t call_index, std::vector<preparation> branches) {
  const std::lock_guard lock(mutex_);
  if (is_closed_) return;  // Unless the call was complete, it has prevented the commit.
  calls_[call_index].completed = true;

  // In a registered transaction, the list only proves that the service has joined.
  if (!is_registered_) calls_[call_index].branches = std::move(branches);
}

void Transaction::fail_call(std::uint32_t call_index, std::exception_ptr cause) {
  const std::lock_guard lock(mutex_);
  if (!is_closed_) calls_[call_index].failure = std::move(cause);
}

std::exception_ptr Transaction::call_failure() const {
  const std::lock_guard lock(mutex_);
  for (const Call& call : calls_) {
    if (!call.completed && call.failure) return call.failure;
  }
  return nullptr;
}

std::vector<preparation> Transaction::remote_branches() const {
  std::vector<preparation> result;
  for (const Call& call : calls_) result.insert(result.end(), call.branches.begin(), call.branches.end());
  return result;
}

bool Transaction::access_row(resource& target, const row_request& request) {
  if (const auto cause = rollback_cause()) std::rethrow_exception(cause);

  const Operation operation(*this, target.name());
  try {
    if (request.key.empty()) throw row_without_key(xid_, request.table);
    return access_row(enlist(target), target.name(), request);
  } catch (...) {
    set_rollback_only(std::current_exception());
    throw;
  }
}

bool Transaction::access_row(branch& local, const std::string& resource, const row_request& request) {
  try {
    const WaitTracker::RowAccess access(*tracker_, resource, request);
    return local.access_row(request);
  } catch (const sql::failure& cause) {
    if (!local.is_transient(cause)) throw_row_error(xid_, resource, request, cause);
    if (request.is_message()) throw transient(xid_, name_, without_retry_advice(cause));
    throw row_held(xid_, describe_row(request), resource, without_retry_advice(cause));
  }
}

void Transaction::throw_conflict(const std::string& resource, const row_request& request) {
  const auto state_lock = lock_open(resource);

  // A repeated conflict is not retryable: the row was locked in advance, so the stale version came from
  // outside the transaction.
  const auto lock = request.operation == row_request::kind::expect ? row_request::kind::lock_shared
                                                                   : row_request::kind::lock;
  bool is_retryable = true;
  if (retry_state_) {
    is_retryable = retry_state_->conflicts.insert({resource, request.table, request.key, lock}).second;
  }

  const conflict cause =
      row_changed.retryable_if(is_retryable)(xid_, describe_row(request), resource, request.version.text());
  if (!failure_) failure_ = std::make_exception_ptr(cause);
  throw cause;
}

void Transaction::note_action_row(const std::string& resource, const row_request& request) {
  const std::lock_guard lock(mutex_);
  if (retry_state_) retry_state_->action_rows.insert({resource, request.table, request.key});
}

void Transaction::lock_conflict_rows(branch& local, const std::string& resource) {
  if (!retry_state_) return;

  std::vector<ConflictRow> rows;
  std::unique_lock lock(mutex_);
  for (const ConflictRow& row : retry_state_->conflicts) {
    if (row.resource != resource) continue;
    if (!retry_state_->action_rows.contains({resource, row.table, row.key})) rows.push_back(row);
  }
  lock.unlock();

  for (const ConflictRow& row : rows) {
    (void)access_row(local, resource, {.operation = row.lock, .table = row.table, .key = row.key});
  }
}

void Transaction::before_prepare(std::function<void()> work) {
  const auto lock = lock_open(name_);
  before_prepare_.push_back(std::move(work));
}

// One critical section finds the list empty and closes, so that a callback of another thread cannot be lost.
std::optional<std::function<void()>> Transaction::take_callback_or_close() {
  std::unique_lock lock(mutex_);
  const bool may_commit = !failure_ && !try_failure_ && operations_.empty();
  if (!may_commit || before_prepare_.empty()) {
    close(std::move(lock));
    return std::nullopt;
  }

  std::function<void()> next = std::move(before_prepare_.front());
  before_prepare_.pop_front();
  return next;
}

// Runs the before_prepare callbacks and checks that the transaction may commit.
void Transaction::begin_commit() {
  core_.throw_if_forked();
  while (const auto callback = take_callback_or_close()) {
    const WorkScope work = enter_work();
    (*callback)();
  }

  if (const auto cause = rollback_cause()) std::rethrow_exception(cause);
  if (try_failure_) std::rethrow_exception(try_failure_);

  stop_deadlock_tracking();
  if (const auto failed = call_failure()) std::rethrow_exception(failed);
  if (!std::ranges::all_of(calls_, &Call::completed)) throw incomplete_call(xid_, name_);

  state_ = State::committing;
}

std::uint64_t Transaction::take_lock(std::string_view name, lock_options options) {
  // All names share one subject, so that the transaction waits for one lock at a time.
  const Operation operation(*this, "a named lock");
  std::unique_lock lock = lock_open(operation.subject);
  if (is_registered_) throw registered_lock(xid_, name);
  require_initiator("lock()");

  if (const auto existing = locks_.find(name); existing != locks_.end()) {
    if (options.shared || !existing->second.is_shared) return existing->second.token;
    throw bad_options(fmt::format("'{}' cannot upgrade the shared lock '{}' to exclusive", name_, name),
                      "acquire the lock exclusively from the start");
  }

  require_home("tx::lock()");
  require_coordinator();
  // Set before the request, which may be granted even if its response is lost.
  lock_requested_ = true;
  lock.unlock();

  constexpr std::size_t max_owner_bytes = 128;
  if (options.owner.empty()) options.owner = name_.substr(0, max_owner_bytes);
  if (!options.stop.stop_possible()) options.stop = options_.stop;
  TraceSpan waiting = span_.child("vow.lock_wait", xid_, name);
  const auto held = acquire_lock(core_, core_.clusters(), core_.leases(), name, options, /*queue=*/true,
                                 expose_xid(), deadline_);
  held->detach();  // The coordinator releases the lock when the transaction ends.
  waiting.finish("acquired");

  lock.lock();
  locks_.emplace(name, OwnLock{held->token, options.shared, held->request.lease});
  return held->token;
}

// The leader requests that rollback itself, so the response looks like any other requested rollback.
void Transaction::throw_if_lease_ended(const wire::TransactionResponse& response) const {
  if (response.reason != wire::Reason::requested) return;
  for (const auto& [lock_name, own] : locks_) {
    if (core_.leases().is_lost(own.lease)) {
      throw lock_lease_ended(xid_, name_, lock_name, core_.options().lease_ttl.count());
    }
  }
}

}  // namespace vow::sdk
