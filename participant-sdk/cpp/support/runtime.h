// The state that all components of one client share: options, clock, log, random source, shutdown flag and
// mutex.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "common/base/backoff.h"
#include "common/rpc/credentials.h"
#include "participant-sdk/cpp/support/clock.h"
#include "participant-sdk/cpp/support/owner_process.h"

#include "vow/client.h"

namespace vow::sdk {

[[nodiscard]] BackoffOptions backoff_options(const retry& policy);

// Limits an application's timeout, such as milliseconds::max(), so that adding it to a time cannot overflow.
[[nodiscard]] constexpr std::chrono::milliseconds bounded(std::chrono::milliseconds timeout) {
  return std::clamp<std::chrono::milliseconds>(timeout, {}, std::chrono::years(30));
}

// Thread-safe.
class Runtime {
 public:
  // A lock on the client mutex, which guards the tables of ResourceRegistry, PhaseTwo, CommandDispatcher
  // and OutcomeResolver. A function with a Lock parameter requires the caller to hold it.
  using Lock = std::unique_lock<std::mutex>;
  [[nodiscard]] Lock lock() const { return Lock(mutex_); }
  // Notified on shutdown, on a new connection, on a clock jump, and while a resource is being removed.
  [[nodiscard]] std::condition_variable_any& changed() { return changed_; }
  [[nodiscard]] bool is_stopping(const Lock&) const { return stopping_; }

  // Sleeps. Returns false, early, on shutdown or if a stop is requested.
  bool sleep_for(Instant::duration time, const std::stop_token& stop);
  // Counts a new connection, which may lead to another leader, or to another primary of a database.
  void on_connected();
  // Waits until `until`, or until the number of connections made so far differs from `seen`, and updates
  // `seen`. Returns false on shutdown or if `cancelled`, which the client mutex guards, is set.
  [[nodiscard]] bool wait_for_reconnect(std::uint64_t& seen, Instant until, const bool& cancelled = false);

  [[nodiscard]] const client_options& options() const { return options_; }
  [[nodiscard]] const rpc::Credentials& credentials() const { return credentials_; }
  // Returns null if tracing is disabled.
  [[nodiscard]] vow::tracer* tracer() const { return options_.tracer.get(); }
  [[nodiscard]] const Clock& clock() const { return clock_; }
  void log(log_level level, const std::string& message) const { options_.log(level, message); }
  // Logs a warning unless the same one was logged before.
  void warn_once(const std::string& message);
  // Returns false in the child of a fork().
  [[nodiscard]] bool is_owner_process() const;
  // Throws misuse in the child of a fork().
  void throw_if_forked() const;

  [[nodiscard]] std::uint64_t random_below(std::uint64_t bound);
  [[nodiscard]] std::uint64_t random_nonce();
  [[nodiscard]] std::chrono::milliseconds backoff(const retry& policy, std::uint32_t failures);

  // Fault injection points (test_hooks.h). An exception from them kills the client and must reach the
  // application.
  void before(step at, const std::string& resource = {}) {
    if (probe_) reached(at, Edge::before, resource);
  }
  void after(step at, const std::string& resource = {}) {
    if (probe_) reached(at, Edge::after, resource);
  }
  [[nodiscard]] Probe* probe() const { return probe_.get(); }
  [[nodiscard]] bool is_dead() const { return dead_; }

 protected:
  // Throws misuse if the options are invalid.
  explicit Runtime(client_options options);
  ~Runtime() = default;

  void set_stopping(const Lock&) { stopping_ = true; }
  void set_dead(const Lock&) {
    stopping_ = true;
    dead_ = true;
  }
  // Simulates the death of the process.
  virtual void die() = 0;

 private:
  void reached(step at, Edge edge, const std::string& resource);

  const client_options options_;
  const rpc::Credentials credentials_;
  const OwnerProcess process_;
  const std::shared_ptr<Probe> probe_;  // null in production
  const Clock clock_{probe_.get()};
  std::atomic<bool> dead_{false};

  std::mutex random_mutex_;
  Random random_;  // guarded by random_mutex_

  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable_any changed_;
  bool stopping_ = false;
  std::uint64_t connections_ = 0;
  std::set<std::string> warnings_;  // from warn_once()
};

}  // namespace vow::sdk
