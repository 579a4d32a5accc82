// Hands the connection to the leader from the session thread to the threads that send requests.
//
// A caller waits here while there is no connection, and abandons one that has failed. The class also measures the
// outage, which begins with that failure, so that all callers give up at the same time.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

#include "participant-sdk/cpp/session/connection.h"
#include "participant-sdk/cpp/support/runtime.h"

namespace vow::sdk {

// What a caller does once there has been no connection for client_options::coordinator_timeout. New work fails, so
// that an outage does not occupy the application's threads. A request that may already have taken effect waits.
enum class OnOutage : std::uint8_t { wait, fail };

// Thread-safe.
class CurrentConnection {
 public:
  using Send = std::function<void(Connection& connection)>;

  explicit CurrentConnection(const Runtime& runtime) : runtime_(runtime) {}

  // Makes `connection` the current one, and passes it to the senders that wait for it.
  void publish(const std::shared_ptr<Connection>& connection);
  // Gives up `connection`, unless that has already happened. `leader` is a redirect address, if any. Returns whether
  // it was the current one.
  bool abandon(const Connection& connection, const std::string& leader = {});
  // Returns the redirect address with which the last connection was abandoned, or an empty string.
  [[nodiscard]] std::string redirect() const;

  // Ends all waits, including later ones.
  void stop();
  [[nodiscard]] bool is_stopped() const;
  // Wakes waiters after a jump of the test clock.
  void time_jumped();

  // Returns null if there is no connection.
  [[nodiscard]] std::shared_ptr<Connection> get() const;
  // Returns null on timeout, `stop` or shutdown.
  [[nodiscard]] std::shared_ptr<Connection> await(Instant until, const std::stop_token& stop,
                                                  OnOutage on_outage = OnOutage::wait);
  // Takes no lock, because placement calls it for each transaction.
  [[nodiscard]] bool is_connected() const { return is_connected_; }
  // Returns whether `connection` is the current one, and the client is not shutting down.
  [[nodiscard]] bool is_in_use(const Connection& connection) const;

  // Returns the start of the current or the last outage.
  [[nodiscard]] Instant down_since() const;
  // Returns whether there has been no connection for client_options::coordinator_timeout.
  [[nodiscard]] bool is_unreachable() const;
  // Returns whether there has been no connection for so long that the leader has expired the session.
  [[nodiscard]] bool has_expired() const;

  // Sleeps until `until`, `stop` or shutdown.
  void sleep_until(Instant until, const std::stop_token& stop = {});
  // Sleeps until `until`, shutdown, or a thread waits for a connection.
  void sleep_while_unneeded(Instant until);

  // See the methods of CoordinatorSession with these names.
  [[nodiscard]] std::shared_ptr<Send> on_each_connection(Send send);
  void on_next_connection(Send send);

 private:
  [[nodiscard]] const Clock& clock() const { return runtime_.clock(); }

  const Runtime& runtime_;

  mutable std::mutex mutex_;  // guards the members below
  std::condition_variable_any changed_;
  bool is_stopped_ = false;
  std::shared_ptr<Connection> connection_;
  std::atomic<bool> is_connected_{false};
  std::size_t waiters_ = 0;  // threads in await()
  Instant down_since_ = clock().now();
  std::chrono::milliseconds expires_after_{};  // of the last session
  std::string redirect_;
  std::vector<std::weak_ptr<Send>> sends_;
  std::vector<Send> deferred_sends_;
};

}  // namespace vow::sdk
