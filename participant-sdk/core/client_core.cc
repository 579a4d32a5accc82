#include "participant-sdk/core/client_core.h"

#include <random>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>
#include <unistd.h>

#include "coordinator/common/base/endpoint.h"
#include "coordinator/common/types/branch.h"
#include "participant-sdk/support/errors.h"
#include "participant-sdk/support/parallel.h"
#include "participant-sdk/support/scope_exit.h"
#include "participant-sdk/tcc/actions.h"

namespace vow::sdk {
namespace {

std::uint64_t seed_of_this_process() {
  std::random_device device;
  return static_cast<std::uint64_t>(device()) << 32 | device();
}

// Threads on which branches of one transaction end at the same time. If all are busy, the calling thread does
// the work itself.
constexpr std::uint32_t helpers_max = 64;
// When this many transactions end at once, their threads keep the processors busy. Handing work to other
// threads then costs more than it saves.
const std::uint32_t crowd = std::max(2u, std::thread::hardware_concurrency());

client_options checked(client_options options) {
  if (options.coordinators.empty())
    throw bad_options("no coordinator is given",
                      "name the cluster's members in client_options::coordinators");
  for (const std::string& address : options.coordinators) {
    if (!parse_endpoint(address))
      throw bad_options(fmt::format("'{}' is no address of a coordinator", address), "write it as host:port");
  }
  if (options.workers == 0 || options.workers > 1'000)
    throw bad_options(fmt::format("{} workers cannot be", options.workers), "choose 1 to 1000; 4 is usual");
  if (options.lease < std::chrono::milliseconds(100) || options.lease > std::chrono::minutes(10))
    throw bad_options(fmt::format("a lease of {} ms is not allowed", options.lease.count()),
                      "choose 100 ms to 10 minutes; 10 s is usual");
  if (options.process.empty()) {
    char host[256] = {};
    ::gethostname(host, sizeof(host) - 1);
    options.process = fmt::format("{}/{}@{}", program_invocation_short_name, ::getpid(), host);
  }
  return options;
}

void name_thread(std::thread& thread, const char* name) { pthread_setname_np(thread.native_handle(), name); }

}  // namespace

// --- life

client_core::client_core(client_options options)
    : options_(checked(std::move(options))),
      process_(::getpid()),
      probe_(options_.probe ? options_.probe(options_.process) : nullptr),
      clock_(probe_.get()),
      random_(seed_of_this_process()),
      link_(
          {.coordinators = options_.coordinators,
           .process = options_.process,
           .call_timeout = options_.call_timeout,
           .seed = random_.next(),
           .probe = probe_.get()},
          [this](log_level level, const std::string& message) { log(level, message); },
          [this] {
            {
              const std::lock_guard lock(mutex_);
              ++connections_;
            }
            changed_.notify_all();
          },
          [this](std::vector<wire::Command> commands) { return take(std::move(commands)); }),
      helpers_(helpers_max),
      tasks_(options_.workers) {
  shared_recovery_ = std::thread([this] { look_after_shared(); });
  name_thread(shared_recovery_, "vow-sdk-shared");
  if (probe_) probe_->begin(*this);
}

client_core::~client_core() {
  tasks_.finish();
  deadlocks_.stop();
  leases_.finish();
  if (probe_) probe_->end();
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  link_.finish();
  shared_recovery_.join();
}

void client_core::side_by_side(std::vector<std::function<void()>> all) {
  const std::uint32_t others = at_once_++;
  const AtExit leave([&] { --at_once_; });
  if (!probe_ && others < crowd) return sdk::side_by_side(helpers_, std::move(all));
  for (const auto& each : all) each();
}

bool client_core::is_of_this_process() const { return ::getpid() == process_; }

void client_core::check_process() const {
  if (!is_of_this_process()) throw made_before_fork();
  if (probe_) probe_->check_alive();
}

// --- for tests

void client_core::reached(step at, Edge edge, const std::string& resource) {
  try {
    probe_->reached(at, edge, resource);
  } catch (...) {
    die();
    throw;
  }
}

// Leaves the databases as a killed process would: the branches that it held only lose their connections.
void client_core::die() {
  std::map<std::string, std::shared_ptr<HeldBranch>> held;
  {
    const std::lock_guard lock(mutex_);
    dead_ = stopping_ = true;
    held.swap(held_);
  }
  for (const std::string& resource : served()) (void)shared_.take_all(resource);
  changed_.notify_all();
  link_.stop();
}

void client_core::time_jumped() {
  { const std::lock_guard lock(mutex_); }  // nobody is between looking at the clock and waiting
  changed_.notify_all();
  link_.time_jumped();
  leases_.time_jumped();
}

std::vector<std::string> client_core::held() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> names;
  for (const auto& [name, branch] : held_) names.push_back(name);
  return names;
}

void client_core::log(log_level level, const std::string& message) const {
  if (options_.log) options_.log(level, message);
}

std::uint64_t client_core::draw(std::uint64_t below) {
  const std::lock_guard lock(random_mutex_);
  return random_.below(below);
}

std::chrono::milliseconds client_core::backoff(const retry& policy, std::uint32_t failures) {
  const std::lock_guard lock(random_mutex_);
  return std::chrono::milliseconds(backoff_ms(backoff_options(policy), failures, random_));
}

std::uint64_t client_core::draw_nonce() { return draw(txn::nonce_max) + 1; }

void client_core::pause(std::chrono::milliseconds time, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  clock_.wait(changed_, lock, stop, clock_.now() + time, [&] { return stopping_; });
}

// --- resources

client_core::Use::Use(client_core& core, const std::string& name) : core_(core) {
  const std::lock_guard lock(core_.mutex_);
  const auto at = core_.resources_.find(name);
  if (at == core_.resources_.end()) return;
  served_ = &at->second;
  is_leaving_ = served_->is_leaving;
  ++served_->in_use;
}

client_core::Use::~Use() {
  if (served_ == nullptr) return;
  const std::lock_guard lock(core_.mutex_);
  if (--served_->in_use == 0 && served_->is_leaving) core_.changed_.notify_all();
}

void client_core::add(resource& one) {
  {
    const std::lock_guard lock(mutex_);
    const auto [at, is_new] = resources_.try_emplace(one.name(), one, options_.workers);
    if (!is_new) {
      throw bad_options(fmt::format("this client has a resource '{}' already", one.name()),
                        "give each database a name of its own, and make one resource for it");
    }
    at->second.recovery = std::thread([this, &served = at->second] { look_after(served); });
    name_thread(at->second.recovery, "vow-sdk-recover");
  }
  announce();
}

void client_core::add_step(const resource& of, const std::string& step) {
  {
    const std::lock_guard lock(mutex_);
    resources_.at(of.name()).steps.push_back(step);
  }
  announce();
}

void client_core::announce() {
  const std::lock_guard in_turn(announcing_);
  std::vector<std::string> resources;
  std::vector<std::string> steps;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, served] : resources_) {
      if (served.is_leaving) continue;
      resources.push_back(name);
      steps.insert(steps.end(), served.steps.begin(), served.steps.end());
    }
  }
  link_.serve(std::move(resources), std::move(steps));
}

void client_core::remove(resource& one) {
  if (!is_of_this_process()) return;
  std::thread recovery;
  {
    const std::lock_guard lock(mutex_);
    const auto at = resources_.find(one.name());
    if (at == resources_.end() || at->second.one != &one) return;
    at->second.is_leaving = true;
    at->second.leaves.request_stop();
    recovery.swap(at->second.recovery);
  }
  changed_.notify_all();
  announce();  // first, else commands may keep it in use for ever
  recovery.join();
  std::vector<std::shared_ptr<HeldBranch>> left;
  decltype(resources_)::node_type removed;
  {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return resources_.at(one.name()).in_use == 0; });
    removed = resources_.extract(one.name());
    // Nobody can end them here any more. They stay prepared in the database.
    for (auto held = held_.begin(); held != held_.end();) {
      if (held->second->resource == one.name()) {
        left.push_back(std::move(held->second));
        held = held_.erase(held);
      } else {
        ++held;
      }
    }
  }
  left.clear();
  // Their work is lost, and the coordinator will be told.
  for (const auto& each : shared_.take_all(one.name())) each->work->has_ended(false);
}

std::vector<std::string> client_core::served() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> names;
  for (const auto& [name, served] : resources_) names.push_back(name);
  return names;
}

// --- held branches

// Recovery knows that this branch is in use, from before it is in the database until let_go().
std::shared_ptr<HeldBranch> client_core::prepare(const std::string& resource, const preparation& as,
                                                 std::unique_ptr<vow::branch>& work) {
  std::unique_lock lock(mutex_);
  const auto preparing = preparing_.insert(as.xid + as.branch);
  lock.unlock();
  std::exception_ptr problem;
  auto found = ballot::read_only;
  try {
    found = work->prepare();
  } catch (...) {
    problem = std::current_exception();
  }
  std::shared_ptr<HeldBranch> held;
  if (!problem && found == ballot::prepared)
    held = std::make_shared<HeldBranch>(HeldBranch{resource, work->prepared_as(as), std::move(work)});
  lock.lock();
  preparing_.erase(preparing);
  if (held) held_[held->as.name()] = held;
  lock.unlock();
  if (problem) std::rethrow_exception(problem);
  if (!held) work->has_ended(std::nullopt);
  work.reset();
  return held;
}

void client_core::let_go(const std::shared_ptr<HeldBranch>& branch) {
  std::optional<wire::Command> missed;
  {
    const std::lock_guard lock(mutex_);
    branch->busy = false;
    missed = std::exchange(branch->missed, std::nullopt);
  }
  if (missed) pass_on(*std::move(missed));
}

void client_core::ended(const std::shared_ptr<HeldBranch>& branch, wire::Action::type action) {
  forget(*branch, action);
  report_done(branch->as, action, branch->resource);
}

void client_core::forget(const HeldBranch& branch, wire::Action::type action) {
  const std::string name = branch.as.name();
  {
    const std::lock_guard lock(mutex_);
    held_.erase(name);
    ended_.add(name, action);
  }
  branch.work->has_ended(action == wire::Action::commit);
}

void client_core::run_afterwards(const Afterwards& of, bool is_committed) const {
  for (const auto& work : of.wanted(is_committed)) {
    std::string problem;
    try {
      work();
      continue;
    } catch (const std::exception& why) {
      problem = why.what();
    } catch (...) {
      if (is_dead()) throw;  // a test has ended the client
      problem = "what it threw is no std::exception";
    }
    log(log_level::warning, fmt::format("what was to be done after a {} failed: {}",
                                        is_committed ? "commit" : "rollback", problem));
  }
}

void client_core::report_done(const preparation& which, wire::Action::type action,
                              const std::string& resource) {
  wire::Report report;
  report.xid = which.xid;
  report.preparation.branch = which.branch;
  report.preparation.nonce = static_cast<std::int64_t>(which.nonce);
  report.action = action;
  report.done = true;
  this->report(std::move(report), resource);
}

void client_core::report(wire::Report report, const std::string& resource) {
  before(step::acknowledge, resource);
  link_.report(std::move(report));
  after(step::acknowledge, resource);
}

}  // namespace vow::sdk
