#include "relay/relay.h"

#include <algorithm>
#include <exception>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "common/base/scope_exit.h"
#include "participant-sdk/cpp/lock/locks.h"
#include "participant-sdk/cpp/messages/validation.h"
#include "participant-sdk/cpp/support/errors.h"
#include "relay/outbox/adapters.h"

#include "vow/client.h"
#include "vow/database.h"
#include "vow/resource.h"

namespace vow {
namespace sdk {
namespace {

constexpr std::chrono::milliseconds relay_wait_interval{250};
constexpr std::chrono::seconds relay_check_interval{1};
constexpr std::chrono::milliseconds max_relay_restart_delay{2'000};
// A standby checks its database after each wait for the lock. Each new wait writes to the cluster's log.
constexpr std::chrono::seconds relay_lock_wait{15};

void validate_routes(const std::vector<route>& routes) {
  for (const route& item : routes) {
    const std::string problem = item.sink ? check_topic_pattern(item.topics) : "it has no sink";
    if (problem.empty()) continue;
    throw bad_options(fmt::format("invalid route '{}': {}", item.topics, problem),
                      "give each route a sink, and a topic or a prefix followed by *");
  }
}

// Returns the topics of `target`, or those without a route if it is null.
sql::TopicFilter topics_of_sink(const std::vector<route>& routes, const sink* target) {
  sql::TopicFilter filter{.includes_others = target == nullptr};
  for (const route& item : routes) filter.patterns.push_back({item.topics, item.sink.get() == target});
  return filter;
}

// A sink that calls a function of the application.
class FunctionSink final : public sink {
 public:
  FunctionSink(std::string sink_name, std::function<void(const message&)> deliver)
      : name_(std::move(sink_name)), deliver_(std::move(deliver)) {}

  [[nodiscard]] std::string name() const override { return name_; }

  [[nodiscard]] std::vector<delivery> send(std::span<const message> batch,
                                           const std::stop_token& stop) override {
    // Return in between, so that a slow function's progress is saved and reported.
    const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(1);

    std::vector<delivery> results(batch.size());
    std::set<std::pair<std::string_view, std::string_view>> rejected_keys;
    for (std::size_t i = 0; i < batch.size() && !stop.stop_requested(); ++i) {
      const message& item = batch[i];
      if (rejected_keys.contains({item.topic, item.key})) continue;

      results[i] = deliver_one(item);
      if (results[i].outcome == delivery::result::rejected) rejected_keys.emplace(item.topic, item.key);
      if (std::chrono::steady_clock::now() >= until) break;
    }
    return results;
  }

 private:
  [[nodiscard]] delivery deliver_one(const message& item) const {
    try {
      deliver_(item);
      return {delivery::result::delivered};
    } catch (const std::exception& cause) {
      return {delivery::result::rejected, name_ + " failed: " + without_retry_advice(cause)};
    }
  }

  const std::string name_;
  const std::function<void(const message&)> deliver_;
};

}  // namespace

std::string check_topic_pattern(std::string pattern) {
  // A prefix is valid if a topic can begin with it.
  if (pattern.ends_with('*')) pattern.back() = '_';
  return check_topic(pattern);
}

Relay::Relay(std::shared_ptr<ClientCore> core, std::string resource_name, std::shared_ptr<database> db,
             const std::vector<route>& routes, Options options)
    : core_(std::move(core)),
      resource_(std::move(resource_name)),
      database_(std::move(db)),
      options_(std::move(options)) {
  core_->throw_if_forked();
  validate_routes(routes);
  if (resource_.empty() || resource_.size() > 64 || !database_) {
    throw bad_options("a relay needs a database, and a resource name of 1 to 64 characters",
                      "use the name under which the services register that database");
  }

  for (const route& item : routes) add_destination(routes, item.sink);
  const auto matches_all = [](const route& item) { return item.topics == "*"; };
  if (std::ranges::none_of(routes, matches_all)) add_destination(routes, nullptr);

  if (!options_.is_attached) database_->attach(resource_, [] {});
  thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

Relay::~Relay() {
  thread_.request_stop();
  thread_.join();
  if (!options_.is_attached) database_->detach();
}

void Relay::add_destination(const std::vector<route>& routes, const std::shared_ptr<sink>& target) {
  if (std::ranges::find(destinations_, target, &Destination::sink) != destinations_.end()) return;

  Destination& added = destinations_.emplace_back();
  added.sink = target;
  added.topics = topics_of_sink(routes, target.get());
}

void Relay::run(const std::stop_token& stop) {
  std::chrono::milliseconds delay{0};
  while (core_->sleep_for(delay, stop)) {
    try {
      if (!await_usable_outbox(stop)) return;

      std::optional<vow::lock> held = await_lock(stop);
      if (!held) {
        delay = {};
        continue;
      }
      serve(*held, stop);
    } catch (const std::exception& cause) {
      if (!stop.stop_requested()) set_error(cause);
    }
    delay = std::min(relay_backoff(++restarts_), max_relay_restart_delay);
  }
}

std::shared_ptr<sql::Outbox> Relay::connect(const std::stop_token& stop) {
  std::shared_ptr<sql::Outbox> outbox = sql::open_outbox(*database_, stop);
  if (outbox) return outbox;
  throw bad_options("resource '" + resource_ + "' does not support messages",
                    "start the relay for a PostgreSQL, MariaDB, MySQL or SQLite resource");
}

// Only a relay that can work requests the lock, so a free lock means that nothing is delivered. Returns false
// if the relay stops.
bool Relay::await_usable_outbox(const std::stop_token& stop) {
  const std::shared_ptr<sql::Outbox> outbox = connect(stop);
  while (!outbox->has_tables()) {
    if (!wait_for("the tables vow_outbox and vow_fence, which a service creates for its first message", stop))
      return false;
  }

  // Check the binding first. In another cluster's database, the remedies of all other errors would do harm.
  cluster_id_ = ownership_.await_cluster_id(stop);
  ownership_.check(*outbox, cluster_id_);
  while (!is_accepted()) {
    if (!wait_for("the cluster to accept the database", stop)) return false;
    ownership_.check(*outbox, cluster_id_);
  }

  outbox->require_usable(lock_name_);
  return true;
}

bool Relay::wait_for(std::string_view condition, const std::stop_token& stop) {
  clear_error();
  if (std::exchange(awaited_, condition) != condition)
    log(log_level::info, fmt::format("waiting for {}", condition));
  return core_->sleep_for(relay_wait_interval, stop);
}

// Returns nullopt if another relay keeps the lock.
std::optional<vow::lock> Relay::await_lock(const std::stop_token& stop) {
  // After a failure, the error stays until this relay is active, or has seen that another one is.
  const bool has_failed = !status().error.empty();
  const lock_options options{.wait = has_failed ? relay_check_interval : relay_lock_wait, .stop = stop};
  try {
    return vow::lock(
        acquire_lock(*core_, core_->clusters(), core_->leases(), lock_name_, options, /*queue=*/true));
  } catch (const lock_timeout&) {
    clear_error();
    return std::nullopt;
  }
}

// Runs one term. The workers start only after the token is raised, and read nothing from before it.
void Relay::serve(vow::lock& held, const std::stop_token& stop) {
  std::stop_source ending;
  const std::stop_callback on_stop(stop, [&] { ending.request_stop(); });
  const std::stop_callback on_loss(held.lost(), [&] { ending.request_stop(); });
  const RelayTerm term{*core_, held, {cluster_id_, resource_}, ending.get_token()};

  // Check again, because a standby has waited long for the lock, and this connection may lead to another database.
  // Bind before the token is raised, so that a relay that loses the race for the binding disturbs no other.
  const std::shared_ptr<sql::Outbox> outbox = connect(term.stop);
  const bool is_bound = ownership_.check(*outbox, cluster_id_);
  if (!is_accepted()) return;
  if (!is_bound) {
    ownership_.bind(*outbox, cluster_id_);
    log(log_level::info, fmt::format("has bound the outbox to cluster {}", cluster_id_));
  }

  const sql::OutboxClaim claim = outbox->claim(lock_name_, held.token(), cluster_id_);
  clear_error();
  log(log_level::info, fmt::format("active, with the token {}", claim.token));

  std::vector<std::jthread> workers;
  const ScopeExit end_term([&] {
    ending.request_stop();
    is_active_ = false;

    // After a failure, a sink that hangs must not delay the standby. In a shutdown, the workers first delete
    // what they have delivered, so that it is not repeated.
    if (!stop.stop_requested()) held.release();
  });

  is_active_ = true;
  for (Destination& destination : destinations_) {
    workers.emplace_back([&, target = &destination] {
      run_in_term(ending, [&] {
        const std::shared_ptr<sql::Outbox> own = connect(term.stop);
        own->use(claim);
        DeliveryWorker(term, *target, *own).run();
      });
    });
  }

  // Watch the database here, because all workers may be waiting for their sinks.
  run_in_term(ending, [&] {
    while (core_->sleep_for(relay_check_interval, term.stop) && is_accepted()) {
      ownership_.check(*outbox, cluster_id_);
      outbox->check();
      restarts_ = 0;
    }
  });
  if (!stop.stop_requested() && !held.is_held()) log(log_level::warning, "lost the lock " + lock_name_);
}

// Ends the term when the task ends. Only the first failure is reported, since it causes the others.
void Relay::run_in_term(std::stop_source& term, const std::function<void()>& task) {
  try {
    task();
  } catch (const std::exception& cause) {
    if (!term.stop_requested()) set_error(cause);
  }
  term.request_stop();
}

void Relay::set_error(const std::exception& cause) {
  const bool has_code = dynamic_cast<const error*>(&cause) != nullptr;
  const std::string_view details = cause.what();

  // PostgreSQL quotes the statement in further lines.
  const std::string first_line(details.substr(0, details.find('\n')));
  const std::string text =
      has_code ? without_retry_advice(cause) : std::string(relay_failed(first_line).what());

  std::unique_lock guard(mutex_);
  const bool is_repeated = std::exchange(error_, text) == text;
  guard.unlock();
  if (!is_repeated) log(log_level::warning, text);
}

void Relay::clear_error() {
  const std::lock_guard guard(mutex_);
  error_.clear();
}

relay_status Relay::status() const {
  relay_status current{.is_active = is_active_};
  for (const Destination& destination : destinations_) {
    current.delivered += destination.delivered;
    current.failures += destination.failures;
    current.blocked_keys += destination.blocked_keys;
    current.blocked_topics += destination.blocked_topics;
    current.lag = std::max(current.lag, destination.lag.load());
  }

  const std::lock_guard guard(mutex_);
  current.error = error_;
  return current;
}

}  // namespace sdk

std::shared_ptr<sink> make_sink(std::string name, std::function<void(const message&)> deliver) {
  return std::make_shared<sdk::FunctionSink>(std::move(name), std::move(deliver));
}

// NOLINTBEGIN(performance-unnecessary-value-param): callers pass temporaries
relay::relay(resource& source, std::vector<route> routes)
    : impl_(std::make_unique<sdk::Relay>(source.core_, source.name(), source.database_, routes,
                                         sdk::Relay::Options{.is_attached = true})) {}

relay::relay(client& owner, std::string resource_name, std::unique_ptr<database> db,
             std::vector<route> routes)
    : impl_(std::make_unique<sdk::Relay>(owner.core(), std::move(resource_name), std::move(db), routes,
                                         sdk::Relay::Options())) {}
// NOLINTEND(performance-unnecessary-value-param)

// A forked child has none of the threads, and must not close its parent's connections.
relay::~relay() {
  if (!impl_->is_owner_process()) (void)impl_.release();
}

relay_status relay::status() const { return impl_->status(); }

}  // namespace vow
