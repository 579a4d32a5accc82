/// @file
/// The relay, which delivers the messages of resource::publish() to sinks. `vow agent` runs it for PostgreSQL,
/// MySQL and MariaDB. A service that uses SQLite links `Vow::relay`, and runs it in its own process:
///
/// @code
/// vow::relay relay(orders, {{.topics = "order-*", .sink = vow::make_sink("mailer", send_mail)}});
/// @endcode
///
/// See docs/develop/messages.md.
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <type_traits>
#include <vector>

#include "vow/export.h"
#include "vow/resource.h"

namespace vow {

namespace sdk {
class Relay;
}

/// A message, as a sink receives it.
struct message {
  std::string id;             ///< A UUID, which is the same in every delivery.
  std::string topic;          ///< Selects the route.
  std::string key;            ///< Messages with the same topic and key are ordered.
  std::string payload;        ///< Arbitrary bytes.
  message_headers headers{};  ///< With names in lower case; may include `traceparent`.
  std::chrono::system_clock::time_point created_at{};  ///< By the database's clock.
};

/// The result of sending one message.
struct delivery {
  /// What the relay does with the message.
  enum class result : std::uint8_t {
    /// The message was not sent, or its response is outstanding. The relay offers it again.
    deferred,
    /// The receiver has stored the message durably. The relay deletes it.
    delivered,
    /// The receiver did not accept the message. The relay blocks its key, and retries with backoff.
    rejected,
    /// The receiver accepts no message of this topic. The relay blocks the topic, and retries with backoff.
    topic_rejected,
  };

  result outcome = result::deferred;  ///< See above.
  std::string reason{};  ///< For a rejection. It appears in `vow status`, so it must have no secret.
};

/// The outbox whose messages a sink receives.
struct message_source {
  std::uint32_t cluster_id = 0;  ///< ID of the cluster that holds the relay's lock.
  std::string resource;          ///< Name of the resource.
};

/// A destination of messages. It belongs to one relay, which calls it on a thread of its own, so a slow sink
/// delays no other.
///
/// If open() or send() throws, the sink is unavailable. The relay then closes it, blocks all of its topics, and
/// retries with backoff. The exception's text appears in `vow status`.
class VOW_EXPORT sink {
 public:
  sink() = default;
  sink(const sink&) = delete;
  sink& operator=(const sink&) = delete;
  virtual ~sink() = default;

  /// Returns a name for logs and errors.
  [[nodiscard]] virtual std::string name() const = 0;
  /// Connects, and shuts out earlier relays if the destination allows that. The relay then checks that it has no
  /// successor, and reads the messages afterwards. `stop` is signaled when the relay stops or loses its lock.
  virtual void open(const message_source& /*source*/, const std::stop_token& /*stop*/) {}
  /// Returns true if the sink needs close() and open() before its next batch.
  [[nodiscard]] virtual bool needs_reopening() const { return false; }
  /// Sends a batch, and returns one result for each message. The messages of a topic and key must be sent in
  /// order. After one of them that is not delivered, the later ones must be deferred.
  [[nodiscard]] virtual std::vector<delivery> send(std::span<const message> batch,
                                                   const std::stop_token& stop) = 0;
  /// Disconnects, and abandons outstanding requests.
  virtual void close() noexcept {}
};

/// Returns a sink that calls `deliver` for one message at a time. An exception rejects that message.
///
/// @code
/// const auto log = vow::make_sink("log", [](const vow::message& message) { std::cout << message.payload; });
/// @endcode
[[nodiscard]] VOW_EXPORT std::shared_ptr<sink> make_sink(std::string name,
                                                         std::function<void(const message&)> deliver);
/// Rejects a function with a result, because the sink would ignore it, and delete the message.
template <std::invocable<const message&> Function>
  requires(!std::is_void_v<std::invoke_result_t<Function&, const message&>>)
std::shared_ptr<sink> make_sink(std::string, Function) = delete;  // Return nothing, and throw to fail.

/// Assigns topics to a sink. The first route that matches a topic applies. Routes may share a sink.
struct route {
  std::string topics;               ///< A topic, or a prefix followed by `*`.
  std::shared_ptr<vow::sink> sink;  ///< Must not be null.
};

/// The state and the counters of a relay.
struct relay_status {
  bool is_active = false;            ///< True while this relay holds the lock and reads the outbox.
  std::string error{};               ///< Why the relay can neither deliver nor stand by; otherwise empty.
  std::uint64_t delivered = 0;       ///< Messages that were delivered, including repetitions.
  std::uint64_t failures = 0;        ///< Rejections, and failures of sinks.
  std::uint64_t blocked_keys = 0;    ///< Keys that are blocked by a rejection or a stuck branch.
  std::uint64_t blocked_topics = 0;  ///< Blocked topics, including those of unavailable sinks.
  std::chrono::milliseconds lag{0};  ///< Age of the oldest message in the latest batch; 0 if it was empty.
};

/// Delivers the messages of one resource in the background. Of all relays of a resource, only the holder of the
/// lock `relay/RESOURCE` is active. Thread-safe. It must be destroyed before its resource and its client.
class VOW_EXPORT relay {
 public:
  /// Starts a relay for a resource of this process. Throws misuse if a route is invalid.
  relay(resource& source, std::vector<route> routes);
  /// Starts a relay for a resource that other processes serve. It receives no commands for their branches.
  relay(client& owner, std::string resource_name, std::unique_ptr<database> db, std::vector<route> routes);
  /// Stops the relay and releases its lock.
  ~relay();
  relay(const relay&) = delete;
  relay& operator=(const relay&) = delete;

  /// Returns the current state.
  ///
  /// @code
  /// if (const vow::relay_status status = relay.status(); !status.error.empty()) std::cerr << status.error;
  /// @endcode
  [[nodiscard]] relay_status status() const;

 private:
  std::unique_ptr<sdk::Relay> impl_;
};

}  // namespace vow
