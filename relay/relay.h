// The life cycle of a relay (docs/internals/relay.md):
//
//                may use the outbox            lock granted, token raised
//    connecting ──────────────▶ standing by ─────────────────────────────▶ active
//        ▲                           │                                       │
//        └───────────────────────────┴───────────────────────────────────────┘
//        the database fails or is not ours, the lock is lost, or there is a successor
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "relay/delivery_worker.h"
#include "relay/ownership.h"

#include "vow/relay.h"

namespace vow::sdk {

// Returns why the string is not valid for route::topics, or an empty string.
[[nodiscard]] std::string check_topic_pattern(std::string pattern);

// Thread-safe.
class Relay {
 public:
  struct Options {
    bool is_attached = false;  // a resource of this process has attached the database
    // If set, returns whether a cluster has accepted the database as the resource's. The relay works only then.
    std::function<bool(std::uint32_t cluster_id)> is_accepted{};
  };

  Relay(std::shared_ptr<ClientCore> core, std::string resource_name, std::shared_ptr<database> db,
        const std::vector<route>& routes, Options options);
  ~Relay();
  Relay(const Relay&) = delete;
  Relay& operator=(const Relay&) = delete;

  [[nodiscard]] relay_status status() const;
  [[nodiscard]] bool is_owner_process() const { return core_->is_owner_process(); }

 private:
  void add_destination(const std::vector<route>& routes, const std::shared_ptr<sink>& target);
  void run(const std::stop_token& stop);
  [[nodiscard]] std::shared_ptr<sql::Outbox> connect(const std::stop_token& stop);
  [[nodiscard]] bool await_usable_outbox(const std::stop_token& stop);
  [[nodiscard]] bool is_accepted() const {
    return !options_.is_accepted || options_.is_accepted(cluster_id_);
  }
  // Sleeps, and logs what the relay waits for unless it has just done so. Returns false if the relay stops.
  [[nodiscard]] bool wait_for(std::string_view condition, const std::stop_token& stop);
  [[nodiscard]] std::optional<vow::lock> await_lock(const std::stop_token& stop);
  void serve(vow::lock& held, const std::stop_token& stop);
  void run_in_term(std::stop_source& term, const std::function<void()>& task);

  void set_error(const std::exception& cause);
  void clear_error();
  void log(log_level level, const std::string& text) const {
    core_->log(level, fmt::format("relay of {}: {}", resource_, text));
  }

  const std::shared_ptr<ClientCore> core_;
  const std::string resource_;
  const std::string lock_name_ = "relay/" + resource_;
  const std::shared_ptr<database> database_;
  const Options options_;
  std::deque<Destination> destinations_;
  std::atomic<bool> is_active_{false};

  mutable std::mutex mutex_;
  std::string error_;  // guarded by mutex_

  // Only the relay's thread uses the next four members.
  std::uint32_t restarts_ = 0;
  std::string_view awaited_;      // the last condition of wait_for()
  std::uint32_t cluster_id_ = 0;  // of the cluster that grants the lock, once it is known
  OutboxOwnership ownership_{*core_, resource_};

  std::jthread thread_;
};

}  // namespace vow::sdk
