/// @file
/// A test kit for services that use the SDK: an in-process coordinator, a virtual clock and fault injection.
///
/// @code
/// vow::testing::cluster cluster;
/// {
///   Shop shop(cluster.options("shop"));  // your service, which creates a client
///   cluster.crash_after(vow::testing::step::prepare);
///   EXPECT_THROW(shop.order(7), vow::testing::crashed);  // like kill -9: branches stay prepared
/// }
/// Shop restarted(cluster.options("shop"));  // on the same databases
/// cluster.settle();                         // recovers the orphaned branches
/// @endcode
///
/// The kit runs the production coordinator with an in-memory log. See docs/develop/testing.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "vow/client.h"
#include "vow/error.h"
#include "vow/testing/step.h"

namespace vow::testing {

using vow::step;

/// The exception thrown at an injected crash and by every later use of that client. It does not derive from
/// std::exception, because error handlers do not run in a killed process.
struct crashed {
  std::string process;
  step at;
};

/// A type of request from a client to the coordinator.
enum class request : std::uint8_t {
  vote,  ///< of a called service, or in a registered transaction; others are part of the commit
  commit,
  rollback,
  outcome,
  poll,
  report,
  acquire_lock,
  release_lock,
  reconcile,
  start_saga,
  add_step,
  end_saga,
  begin_registered
};
/// Returns the name of the request.
[[nodiscard]] std::string_view name(request value);

/// The selector for the client and the step or request that a fault affects. An empty field matches
/// everything.
struct fault_filter {
  std::string process{};   ///< the name passed to cluster::options()
  std::string resource{};  ///< applies only to the steps of a branch
  std::uint32_t nth = 1;   ///< triggers on the nth match from now
};

/// The coordinator's view of a branch.
struct branch_status {
  std::string resource;
  std::string state;  ///< such as "prepared" or "finished"
};

/// The coordinator's view of a transaction.
struct transaction_status {
  std::string xid;
  /// "open", "preparing", "deciding", "committing", "committed", "rolling_back" or "rolled_back".
  std::string state;
  vow::outcome outcome = vow::outcome::unknown;
  std::vector<branch_status> branches;
};

/// The exception that settle() throws on timeout. Its message lists the unfinished work.
class settle_timeout : public std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// An in-process cluster. Thread-safe and independent of other instances. Destroy clients before their
/// cluster.
class cluster {
 public:
  /// Starts the coordinator and waits until it is ready.
  cluster();
  ~cluster();
  cluster(const cluster&) = delete;
  cluster& operator=(const cluster&) = delete;

  /// Returns the options for a client of this cluster. `process` identifies the client in faults and errors.
  /// Their coordinator_timeout is unlimited; set it to test how the service handles an outage.
  ///
  /// @code
  /// vow::client client(cluster.options("shop"));
  /// @endcode
  [[nodiscard]] client_options options(const std::string& process = "test") const;

  /// Advances the clock of the coordinator and all clients, which affects deadlines, sessions, the timers of
  /// sagas and the SDK's waits. The clock also keeps running in real time. Databases and per-request timeouts
  /// use the system clock.
  void advance(std::chrono::milliseconds time);

  /// Waits until the saga has finished or waits only for a timer or a signal, and returns the name of that
  /// step, or an empty string. Call it before advance(), because a timer starts only when its step is
  /// reached. Throws settle_timeout after `timeout` of real time.
  ///
  /// @code
  /// const std::string id = client.start_saga("trip", input).id;
  /// EXPECT_EQ(cluster.wait_until_idle(id), "cooling-off");
  /// cluster.advance(24h);
  /// EXPECT_EQ(client.wait_for_saga(id, 10s).state, vow::saga_state::completed);
  /// @endcode
  std::string wait_until_idle(const std::string& saga_id,
                              std::chrono::milliseconds timeout = std::chrono::seconds(10));

  /// Crashes the next client that reaches the step, just before the step. Like a killed process, the client
  /// stops finishing branches, reporting and responding. Requests already sent still arrive, and prepared
  /// branches stay prepared. Destroy its resources as usual before creating new ones for the same databases.
  ///
  /// @code
  /// cluster.crash_before(vow::testing::step::finish, {.process = "shop", .resource = "orders-db"});
  /// @endcode
  void crash_before(step at, const fault_filter& filter = {});
  /// Same as crash_before(), but after the step.
  void crash_after(step at, const fault_filter& filter = {});

  /// Drops the next matching request. The client sees an immediate connection failure and cannot tell whether
  /// the request or the response was lost.
  ///
  /// @code
  /// cluster.drop_request(vow::testing::request::vote, {.process = "payments", .nth = 2});
  /// @endcode
  void drop_request(request type, const fault_filter& filter = {});
  /// Drops the response to the next matching request; see drop_request().
  ///
  /// @code
  /// cluster.drop_response(vow::testing::request::commit);
  /// shop.order(7);  // succeeds, because the client repeats the request
  /// EXPECT_EQ(cluster.pending_faults(), 0U);
  /// @endcode
  void drop_response(request type, const fault_filter& filter = {});
  /// Delays the delivery of the next matching request by `time`.
  ///
  /// @code
  /// cluster.delay(vow::testing::request::commit, 3s);
  /// @endcode
  void delay(request type, std::chrono::milliseconds time, const fault_filter& filter = {});

  /// Returns the number of injected faults that have not triggered yet.
  [[nodiscard]] std::size_t pending_faults() const;

  /// Stops the coordinator as if it were killed. Only its durable state, such as its decisions, survives.
  ///
  /// @code
  /// vow::client_options options = cluster.options("shop");
  /// options.coordinator_timeout = 100ms;
  /// Shop shop(options);
  ///
  /// cluster.stop();
  /// EXPECT_THROW(shop.order(7), vow::error);
  /// cluster.start();
  /// @endcode
  void stop();
  /// Restarts the coordinator and advances the clock by one second, so that clients reconnect.
  void start();
  /// Calls stop(), then start().
  void restart();

  /// Advances the clock until all transactions have finished, no client holds a branch, and no database of a
  /// live client has a prepared branch. Call it only when no work is running, because deadlines expire.
  ///
  /// @code
  /// shop.order(7);
  /// cluster.settle();
  /// for (const auto& transaction : cluster.transactions()) {
  ///   EXPECT_EQ(cluster.outcome(transaction.xid), vow::outcome::committed);
  /// }
  /// @endcode
  void settle(std::chrono::milliseconds timeout = std::chrono::seconds(10));
  /// Returns the unfinished transactions, then those that finished since the coordinator started, newest
  /// first. The coordinator must be running.
  [[nodiscard]] std::vector<transaction_status> transactions() const;
  /// Returns the outcome of a transaction. The coordinator must be running.
  [[nodiscard]] vow::outcome outcome(const std::string& xid) const;

 private:
  class impl;
  const std::shared_ptr<impl> impl_;
};

}  // namespace vow::testing
