/// @file
/// For tests of services that use the SDK: a coordinator in this process, a clock that the test moves, and
/// faults wherever the test wants them.
///
/// @code
/// vow::testing::cluster cluster;
/// shop shop(cluster.options("shop"));             // a service of yours, which makes its client of them
/// cluster.crash_after(vow::testing::step::prepare);
/// EXPECT_THROW(shop.order(7), vow::testing::crashed);  // dead, as by kill -9: what is prepared stays so
/// ... a new shop, on the same databases ...
/// cluster.settle();                                // and what the first one left is ended
/// @endcode
///
/// The coordinator is the product's own, with its log in memory. docs/testing.md tells more.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "vow/client.h"
#include "vow/outcome.h"
#include "vow/step.h"

namespace vow::testing {

using vow::step;

/// Thrown by the call in which the client reaches its planned crash, and by every later use of the client. It
/// is no std::exception on purpose, since handlers do not run in a process that is killed.
struct crashed {
  std::string process;
  step at;
};

/// What clients ask of the coordinator.
enum class request : std::uint8_t {
  vote,
  commit,
  rollback,
  outcome,
  poll,
  report,
  acquire_lock,
  release_lock
};
/// Returns the name of the request.
[[nodiscard]] std::string_view name(request of);

/// Which client and which of its steps or requests a fault hits. An empty field fits all.
struct where {
  std::string process{};   ///< as in options()
  std::string resource{};  ///< only for steps of a branch
  std::uint32_t nth = 1;   ///< which of those that fit, counted from now on
};

/// A branch, as the coordinator sees it.
struct branch_seen {
  std::string resource;
  std::string standing;  ///< "prepared", "finished" and so on
};

/// A transaction, as the coordinator sees it.
struct transaction_seen {
  std::string xid;
  std::string
      state;  ///< "open", "preparing", "deciding", "committing", "rolling_back", "committed", "rolled_back"
  vow::outcome outcome = vow::outcome::unknown;
  std::vector<branch_seen> branches;
};

/// settle() throws this when its patience is over. It says what is left.
class unsettled : public std::runtime_error {
  using std::runtime_error::runtime_error;
};

/// Thread-safe. Several clusters are independent of one another. Clients should end before their cluster.
class cluster {
 public:
  /// The coordinator is ready when this returns.
  cluster();
  ~cluster();
  cluster(const cluster&) = delete;
  cluster& operator=(const cluster&) = delete;

  /// For one client; `process` names it in faults and errors.
  [[nodiscard]] client_options options(const std::string& process = "test") const;

  // --- time
  /// Moves the time of the coordinator and of all clients forward at once: deadlines, sessions, waits of the
  /// SDK. Apart from that, time passes as usual. Databases, and limits on single calls, use the machine's
  /// clock.
  void advance(std::chrono::milliseconds time);

  // --- crashes of clients
  /// The next client that reaches this step dies right before or after it, like a process that is killed. It
  /// no longer ends branches, sends reports or answers. What it sent before still arrives, and what is
  /// prepared stays prepared. Destroy its resources as usual before you make others for their databases.
  void crash_before(step at, const where& which = {});
  /// Same as crash_before(), but after the step.
  void crash_after(step at, const where& which = {});

  // --- faults of the network
  /// drop_request() loses the next such request, drop_reply() only the answer to it. The client notices at
  /// once, as if the connection broke, and does not know which of the two was lost.
  void drop_request(request what, const where& which = {});
  /// Drops the response to the next matching request; see drop_request().
  void drop_reply(request what, const where& which = {});
  /// The next such request arrives only after this time.
  void delay(request what, std::chrono::milliseconds time, const where& which = {});

  /// Faults that were planned and have not struck.
  [[nodiscard]] std::size_t faults_left() const;

  // --- the coordinator
  /// Ends the coordinator at once, as if it were killed. What it had decided is durable; all else is lost.
  void stop();
  /// Starts the coordinator again. A second passes by the cluster's clock, in which clients find it.
  void start();
  /// Calls stop(), then start().
  void restart();

  // --- looking
  /// Lets time pass until everything has ended: no transaction is unfinished, no client holds a branch, and
  /// nothing is left prepared in a database that a living client serves. Call it when no work is running,
  /// since deadlines pass.
  void settle(std::chrono::milliseconds patience = std::chrono::seconds(10));
  /// Unfinished transactions first, then those that ended since the coordinator started, the latest first. Do
  /// not call these while it is stopped.
  [[nodiscard]] std::vector<transaction_seen> transactions() const;
  /// Returns the outcome of a transaction. The coordinator must be running.
  [[nodiscard]] vow::outcome outcome(const std::string& xid) const;

 private:
  class inside;
  const std::shared_ptr<inside> inside_;
};

}  // namespace vow::testing
