#include "participant-sdk/transaction/transaction.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "coordinator/common/types/xid.h"
#include "participant-sdk/lock/locks.h"
#include "participant-sdk/support/errors.h"

#include "vow/sql.h"

namespace vow::sdk {
namespace {

// Disables sharing, which applies only to served calls: the initiator never receives a prepare command.
run_options not_shared(run_options options) {
  options.share = false;
  return options;
}

}  // namespace

transaction::transaction(client_core& core, std::string name, const run_options& options)
    : core_(core),
      name_(std::move(name)),
      options_(not_shared(options)),
      deadline_(core.clock().now() + options.timeout) {
  core_.check_process();
  while (true) {
    const auto connection = core_.link().connection(deadline_, options_.stop);
    if (!connection) fail_without_line();
    if (const auto xid = connection->minter->next(options_.timeout, core_.clock().now())) {
      xid_ = txn::to_string(*xid);
      begun_ms_ = xid->begin_ms;
      return;
    }
    core_.link().doubt(connection, connection->address);  // sequence numbers exhausted
  }
}

// The xid has cluster id 0, so it belongs to no coordinator.
transaction::transaction(client_core& core, std::string name, const run_options& options, WithoutCoordinator)
    : core_(core),
      name_(std::move(name)),
      options_(not_shared(options)),
      deadline_(core.clock().now() + options.timeout),
      has_coordinator_(false) {
  core_.check_process();
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  txn::Xid xid;
  xid.begin_ms =
      static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
  xid.timeout_s = static_cast<std::uint32_t>(std::clamp<std::int64_t>(
      std::chrono::ceil<std::chrono::seconds>(options.timeout).count(), 1, txn::Xid::timeout_s_max));
  xid.session = static_cast<std::uint32_t>(core_.draw(txn::Xid::session_max)) + 1;
  xid.sequence = static_cast<std::uint32_t>(core_.draw(txn::Xid::sequence_max)) + 1;
  xid_ = txn::to_string(xid);
}

void transaction::need_coordinator() {
  if (has_coordinator_) return;
  has_missed_coordinator_ = true;
  throw NeedsCoordinator();
}

transaction::transaction(client_core& core, std::string name, const run_options& options, const Context& of)
    : core_(core),
      name_(std::move(name)),
      options_(options),
      xid_(of.xid),
      path_(of.path),
      elsewhere_(of.works_in) {
  core_.check_process();
  // The xid's deadline refers to the leader's clock.
  const auto connection = core_.link().connection(core_.clock().now() + options.timeout, options_.stop);
  if (!connection) fail_without_line();
  const auto now = core_.clock().now();
  const txn::Xid xid = *txn::parse_xid(xid_);
  begun_ms_ = of.begun_ms != 0 ? of.begun_ms : xid.begin_ms;
  const auto deadline_ms = static_cast<std::int64_t>(xid.deadline_ms());
  deadline_ = now + std::chrono::milliseconds(deadline_ms -
                                              static_cast<std::int64_t>(connection->minter->clock_ms(now)));
}

void transaction::fail_without_line() const {
  core_.check_process();  // A test may have crashed the client meanwhile.
  throw options_.stop.stop_requested() ? stopped(name_) : no_coordinator(name_, core_.link().problem());
}

void transaction::continues(std::shared_ptr<EarlierAttempts> earlier) {
  attempts_ = std::move(earlier);
  attempts_->gave_way_to.clear();
  if (attempts_->begun_ms != 0) begun_ms_ = attempts_->begun_ms;
  attempts_->begun_ms = begun_ms_;
}

std::string transaction::then(std::string saga, std::string input, std::int64_t owner) {
  if (state_ != State::working) throw is_over(xid_, name_);
  if (path_ != root_path)
    throw bad_options("then() is not allowed in a called service",
                      "call it in the process that begins the transaction");
  wire::NewSaga& one = sagas_.emplace_back();
  one.saga = std::move(saga);
  if (!input.empty()) one.__set_input(std::move(input));
  if (owner != 0) one.__set_owner(owner);
  return tell_xid() + (sagas_.size() == 1 ? "" : fmt::format(".{}", sagas_.size() - 1));
}

transaction::~transaction() {
  try {
    if (state_ == State::working) rollback();
  } catch (...) {
    // An injected crash.
  }
}

Instant transaction::deadline() const { return core_.clock().on_machine(deadline_); }

void transaction::check_may_enlist(const resource& on) const {
  if (state_ != State::working) throw is_over(xid_, on.name());
  if (core_.clock().now() >= deadline_) throw too_late(xid_, on.name(), "begin");
}

branch& transaction::enlist(resource& on) {
  const std::string name = branch_name(options_.share ? shared_path : path_, on.name());
  const auto known = std::find_if(branches_.begin(), branches_.end(),
                                  [&](const Enlisted& b) { return b.as.branch == name; });
  if (state_ == State::working && known != branches_.end()) return *known->at_work();
  if (!branches_.empty()) need_coordinator();
  check_may_enlist(on);
  {
    const std::lock_guard lock(calls_mutex_);
    if (!work_) work_ = std::make_shared<WatchedWork>(xid_, begun_ms_, elsewhere_);
    watch_if_spread();
  }
  // Only a participant's work can be a duplicate request.
  const auto make = [&](const preparation& as) {
    return on.database_->begin({.as = as,
                                .deadline = deadline(),
                                .may_be_repeated = path_ != root_path,
                                .gives_way = work_->gives_way()});
  };
  work_->enters(on.name());
  try {
    branch& made = options_.share ? enlist_shared(on, make) : enlist_as(on, name, make);
    work_->has_entered(made.session_number());
    lock_lost(made, on.name());
    return made;
  } catch (...) {
    work_->has_not_entered();
    throw;
  }
}

void transaction::enlist_recorded(resource& on, const MakeBranch& make) {
  need_coordinator();
  (void)enlist_as(on, recorded_branch_name(path_, on.name(), recorded_++), make);
}

branch& transaction::enlist_as(resource& on, std::string name, const MakeBranch& make) {
  check_may_enlist(on);
  preparation as{xid_, std::move(name), core_.draw_nonce()};
  core_.before(step::enlist, on.name());
  auto work = make(as);
  work->keep(on.what_branches_use());
  branches_.push_back({.resource = on.name(), .as = std::move(as), .work = std::move(work)});
  core_.after(step::enlist, on.name());
  return *branches_.back().work;
}

// Takes the shared branch from earlier calls, or creates it.
branch& transaction::enlist_shared(resource& on, const MakeBranch& make) {
  check_may_enlist(on);
  const std::string name = branch_name(shared_path, on.name());
  const Clock& clock = core_.clock();
  const Instant until = std::min(deadline_, clock.now() + core_.options().call_timeout);
  auto taken = core_.shared().take(xid_, name, clock.on_machine(until));
  if (taken.found == SharedBranches::Found::in_use) throw shared_in_use(xid_, on.name());
  if (taken.found == SharedBranches::Found::none) {
    try {
      preparation as{xid_, name, core_.draw_nonce()};
      auto work = make(as);
      work->keep(on.what_branches_use());
      taken.branch = std::make_unique<SharedBranch>(
          SharedBranch{on.name(), std::move(as), core_.draw_nonce(), deadline_, std::move(work)});
    } catch (...) {
      core_.shared().drop(xid_, name);
      throw;
    }
  }
  branches_.push_back({.resource = on.name(), .as = taken.branch->as, .shared = std::move(taken.branch)});
  return *branches_.back().at_work();
}

bool transaction::is_transient(const std::exception& what) const {
  return std::any_of(branches_.begin(), branches_.end(),
                     [&](const Enlisted& b) { return b.at_work() && b.at_work()->is_transient(what); });
}

bool transaction::pause(std::chrono::milliseconds time) const {
  core_.pause(time, options_.stop);
  return !options_.stop.stop_requested();
}

// A transaction in more than one place can block others in one and wait in another.
void transaction::watch_if_spread() {
  const bool is_spread = work_ && (path_ != root_path || !calls_.empty() || !work_->works_in().empty());
  if (is_spread && !std::exchange(is_watched_, true)) core_.watch(work_);
}

void transaction::stay() {
  const std::string to = work_ && core_.is_of_this_process() ? work_->ends() : std::string();
  if (to.empty()) return;
  if (attempts_) attempts_->gave_way_to = to;
  throw gave_way(xid_, name_, to);
}

std::exception_ptr transaction::undo(std::exception_ptr thrown) {
  std::exception_ptr why = thrown;
  try {
    if (state_ == State::working) stay();
    std::rethrow_exception(thrown);
  } catch (const error& said) {
    why_undone_ = without_retry_advice(said);
    why = std::current_exception();
  } catch (const std::exception& said) {
    why_undone_ = without_retry_advice(said);
    if (is_transient(said)) why = std::make_exception_ptr(transient(xid_, name_, without_retry_advice(said)));
  } catch (...) {
    // An application-defined exception is passed on unchanged.
  }
  rollback();
  return why;
}

std::pair<std::uint32_t, std::string> transaction::next_call() {
  if (state_ != State::working) throw is_over(xid_, "another service");
  need_coordinator();
  const std::lock_guard lock(calls_mutex_);
  const auto nth = static_cast<std::uint32_t>(calls_.size());
  calls_.push_back({.path = call_path(path_, nth), .answered = false, .branches = {}});
  watch_if_spread();
  return {nth, encode(Context{xid_, calls_.back().path, begun_ms_, work_ ? work_->works_in() : elsewhere_})};
}

void transaction::answered(std::uint32_t nth_call, const headers& with) {
  for (const auto& [name, value] : with) {
    if (!is_header(name, branches_header)) continue;
    auto branches = parse_branches(value, xid_);
    if (!branches) throw bad_answer(xid_, fmt::format("{} is '{}'", branches_header, value));
    const std::lock_guard lock(calls_mutex_);
    calls_[nth_call].branches = *std::move(branches);
    calls_[nth_call].answered = true;
    return;
  }
  throw bad_answer(xid_, fmt::format("the header {} is missing", branches_header));
}

void transaction::check_calls() {
  const bool all = std::all_of(calls_.begin(), calls_.end(), [](const Call& call) { return call.answered; });
  if (all) return;
  rollback();
  throw unanswered_call(xid_, name_);
}

std::vector<preparation> transaction::called() const {
  std::vector<preparation> all;
  for (const Call& call : calls_) all.insert(all.end(), call.branches.begin(), call.branches.end());
  return all;
}

bool transaction::ask(resource& on, const row_request& about) {
  if (failed_) std::rethrow_exception(failed_);
  try {
    if (about.key.empty()) throw row_without_key(xid_, about.table);
    return ask(enlist(on), on.name(), about);
  } catch (...) {
    failed_ = std::current_exception();
    throw;
  }
}

bool transaction::ask(branch& in, const std::string& resource, const row_request& about) {
  try {
    const WatchedWork::Asking asking(*work_, about);
    return in.ask(about);
  } catch (const sql::failure& why) {
    if (!in.is_transient(why)) throw row_refused(xid_, row_named(about), resource, without_retry_advice(why));
    throw row_held(xid_, row_named(about), resource, without_retry_advice(why));
  }
}

void transaction::has_lost(const std::string& resource, const row_request& about) {
  // A repeated conflict is not retryable: the row was locked in advance, so the stale version came from
  // outside the transaction.
  const auto lock = about.is == row_request::kind::expect ? row_request::kind::keep : row_request::kind::lock;
  const bool may_succeed =
      !attempts_ || attempts_->lost.insert({resource, about.table, about.key, lock}).second;
  const conflict why =
      row_changed.retryable_if(may_succeed)(xid_, row_named(about), resource, about.version.text());
  failed_ = std::make_exception_ptr(why);
  throw why;
}

void transaction::lock_lost(branch& in, const std::string& resource) {
  if (!attempts_) return;
  for (const LostRow& one : attempts_->lost) {
    if (one.resource == resource && !attempts_->in_steps.contains({resource, one.table, one.key}))
      (void)ask(in, resource, {.is = one.lock, .table = one.table, .key = one.key});
  }
}

void transaction::before_prepare(std::function<void()> work) {
  if (state_ != State::working) throw is_over(xid_, name_);
  before_prepare_.push_back(std::move(work));
}

void transaction::work_before_prepare() {
  if (failed_) std::rethrow_exception(failed_);
  for (std::size_t i = 0; i < before_prepare_.size(); ++i) {
    const auto next = std::move(before_prepare_[i]);  // It may add more callbacks.
    next();
  }
  before_prepare_.clear();
  if (failed_) std::rethrow_exception(failed_);
}

std::uint64_t transaction::take_lock(std::string_view name, lock_options options) {
  if (state_ != State::working) throw is_over(xid_, name_);
  if (path_ != root_path)
    throw bad_options("lock() is not allowed in a called service",
                      "call it in the process that begins the transaction");
  if (const auto known = locks_.find(name); known != locks_.end()) {
    if (options.shared || !known->second.is_shared) return known->second.token;
    throw bad_options(
        fmt::format("'{}' cannot upgrade the shared lock '{}' to exclusive", name_, name),
        "acquire the lock exclusively from the start");
  }
  need_coordinator();
  has_asked_for_lock_ = true;
  if (options.owner.empty()) options.owner = name_.substr(0, 128);
  if (!options.stop.stop_possible()) options.stop = options_.stop;
  const auto held =
      acquire_lock(core_, core_.link(), core_.leases(), name, options, true, tell_xid(), deadline_);
  held->forget();
  locks_.emplace(name, OwnLock{held->token, options.shared});
  return held->token;
}

}  // namespace vow::sdk
