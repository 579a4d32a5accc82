/// @file
/// The client, through which a process talks to the coordinator. Make one for each process.
///
/// @code
/// vow::client client{vow::client_options::from_env()};
/// vow::postgres::resource orders{client, "orders-db",
///                                [] { return std::make_unique<pqxx::connection>(dsn); }};
/// auto id = client.run("place-order", [&](vow::tx& tx) {
///   pqxx::transaction_base& db = orders.enlist(tx);
///   ...
///   return id;
/// });
/// @endcode
#pragma once

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "vow/call.h"
#include "vow/error.h"
#include "vow/export.h"
#include "vow/lock.h"
#include "vow/log.h"
#include "vow/retry.h"
#include "vow/saga.h"
#include "vow/tx.h"

namespace vow {

namespace sdk {
class client_core;
class Probe;
}  // namespace sdk

/// How a client finds the coordinator, and how it works in the background.
struct VOW_EXPORT client_options {
  /// Addresses of the cluster's members, "host:port". Through any of them, the client finds the others.
  std::vector<std::string> coordinators{"127.0.0.1:7400"};
  /// The name that `vow participants` shows. Empty: the program's name, its process id and its host.
  std::string process;
  /// Threads for each resource that end branches when the coordinator says so.
  std::uint32_t workers = 4;
  /// How long one call to the coordinator may take before it is repeated, perhaps at another member.
  std::chrono::milliseconds call_timeout{2'000};
  /// How often each resource is searched for branches that were left prepared.
  std::chrono::milliseconds recovery_interval{5'000};
  /// Prepared branches younger than this are left to the process that prepared them.
  std::chrono::milliseconds recovery_age{3'000};
  /// The process loses its named locks if it has not reached the cluster for so long: 100 ms to 10 minutes. If it dies,
  /// others wait for them a tenth longer than this.
  std::chrono::milliseconds lease{10'000};
  log_handler log;
  /// Only vow::testing sets this. Given `process`, it makes the probe by which a test controls the client.
  /// @private
  std::function<std::shared_ptr<sdk::Probe>(const std::string& process)> probe;

  /// Takes VOW_ENDPOINTS ("a,b:7400,vow://c:7400") and VOW_PROCESS from the environment, where they are set.
  [[nodiscard]] static client_options from_env();
};

/// How one transaction runs.
struct run_options {
  /// The time that each attempt has, from its beginning to its commit.
  std::chrono::milliseconds timeout{60'000};
  vow::retry retry{};
  /// If the answer to the commit is lost, the client asks for the outcome until this long after the timeout.
  /// Then it throws outcome_unknown.
  std::chrono::milliseconds outcome_timeout{30'000};
  /// How long to wait, after the transaction is committed, until branches in other processes have ended too.
  std::chrono::milliseconds completion_timeout{5'000};
  std::stop_token stop{};
  /// Only serve() uses this. If true, all calls of the transaction that this process serves work in the same
  /// branches and see each other's changes. The branches are prepared when the transaction commits, which
  /// costs one more round trip. All these calls must come to this process. If false, two calls that touch the
  /// same rows wait for each other until one of them gives up.
  bool share = false;
};

/// What try_run() returns: a value or the error.
template <class T>
class result {
 public:
  using value_type = std::conditional_t<std::is_void_v<T>, std::monostate, T>;
  /// Constructs a successful result.
  result(value_type value) : is_(std::move(value)) {}
  /// Constructs a failed result.
  result(vow::error why) : is_(std::move(why)) {}
  /// Returns whether the result holds a value.
  [[nodiscard]] bool ok() const { return is_.index() == 0; }
  /// Same as ok().
  explicit operator bool() const { return ok(); }
  /// Returns the error. Requires `!ok()`.
  [[nodiscard]] const vow::error& error() const { return std::get<1>(is_); }
  /// Returns the value. Requires `ok()`.
  [[nodiscard]] value_type& value() { return std::get<0>(is_); }
  /// Returns the value. Requires `ok()`.
  [[nodiscard]] const value_type& value() const { return std::get<0>(is_); }

 private:
  std::variant<value_type, vow::error> is_;
};

/// Thread-safe. The constructor starts threads, so after fork() the child must make a client of its own.
class VOW_EXPORT client {
 public:
  /// Starts the client's background threads.
  explicit client(client_options options = client_options::from_env());
  /// Waits until its threads have finished their current work. Prepared branches stay prepared; the next
  /// client that serves their resource ends them.
  ~client();
  client(const client&) = delete;
  client& operator=(const client&) = delete;

  /// Runs `body` in a transaction and commits it. `body` gets a tx&; its result is returned once the
  /// transaction is committed. If `body` throws, the transaction is rolled back and the exception is passed
  /// on. If the rollback is certain and a new transaction may succeed, `body` runs again in a new one (see
  /// retry). After the last attempt, that is a retryable vow::rolled_back, whatever the driver threw.
  template <class Body>
  auto run(std::string_view name, const run_options& options, Body&& body)
      -> std::invoke_result_t<Body&, tx&> {
    using value = std::invoke_result_t<Body&, tx&>;
    if constexpr (std::is_void_v<value>) {
      run_erased(name, options, [&](tx& in) { body(in); });
    } else {
      std::optional<value> kept;
      run_erased(name, options, [&](tx& in) { kept.emplace(body(in)); });
      return *std::move(kept);
    }
  }
  /// Same as run() with default options.
  template <class Body>
  auto run(std::string_view name, Body&& body) {
    return run(name, run_options{}, std::forward<Body>(body));
  }
  /// As run(), but returns a vow::error instead of throwing it. Other exceptions of `body` are passed on.
  template <class Body>
  auto try_run(std::string_view name, const run_options& options, Body&& body)
      -> result<std::invoke_result_t<Body&, tx&>> {
    try {
      if constexpr (std::is_void_v<std::invoke_result_t<Body&, tx&>>) {
        run(name, options, std::forward<Body>(body));
        return std::monostate{};
      } else {
        return run(name, options, std::forward<Body>(body));
      }
    } catch (const vow::error& why) {
      return why;
    }
  }

  /// Begins a transaction, for programs whose work is not one function, such as those that react to events.
  /// One of the functions below ends it. If its last copy is dropped before that, the transaction is rolled
  /// back in the background.
  [[nodiscard]] tx begin(std::string_view name, const run_options& options = run_options{});
  /// These throw as run() does. Afterwards the transaction is over, whatever the outcome is.
  void commit(tx& of);
  /// Rolls back a transaction from begin(); see commit().
  void rollback(tx& of);
  /// As commit(), but on a thread of the client. There `done` is called once, with null or with the exception
  /// that commit() would have thrown. `done` must not throw.
  void commit_async(tx of, std::function<void(std::exception_ptr problem)> done);

  /// As run(), but on a thread of the client; up to 64 run at the same time. There `done` is called once, with null once the
  /// transaction is committed, or with the exception that run() would have thrown. `done` must not throw, and must have
  /// been called before a resource that `body` uses is destroyed.
  void run_async(std::string name, std::function<void(tx&)> body,
                 std::function<void(std::exception_ptr problem)> done, run_options options = run_options{});

  /// Runs `body` as a saga of that name (1 to 64 letters, digits, '-' and '_'): see saga.h. Returns its id once all of its steps are
  /// done, for good. If `body` throws, or a step cannot be done, what was done is undone in the background, and the exception is
  /// passed on.
  std::string saga(std::string_view name, const std::function<void(vow::saga&)>& body) {
    return saga(name, saga_options{}, body);
  }
  /// Same as saga(), with options.
  std::string saga(std::string_view name, const saga_options& options,
                   const std::function<void(vow::saga&)>& body);
  /// Waits until a saga of either kind has ended, and says what became of it. After `timeout`: how far it is.
  [[nodiscard]] saga_end wait_for_saga(const std::string& id, std::chrono::milliseconds timeout,
                                       std::stop_token stop = {});

  /// Waits for a named lock (lock.h), first come, first served. The name has 1 to 200 bytes, and no control characters. Throws
  /// lock_timeout, deadlock or unavailable. It is not re-entrant: a second request waits for the first, also in one process.
  [[nodiscard]] vow::lock lock(std::string_view name, const lock_options& options = lock_options{});
  /// Likewise, but returns none if others are in the way. It only waits for a coordinator to answer.
  [[nodiscard]] std::optional<vow::lock> try_lock(std::string_view name,
                                                  const lock_options& options = lock_options{});

  /// For a service that was called within a transaction. Runs `body` as part of that transaction, prepares its
  /// work and votes for it. The response to the caller must contain the reply's headers, and the string that
  /// `body` returned, if it returns one. A repeated request gets the result of the first one, without running
  /// `body` again. For that, strings of up to 64 KiB are kept. If the string was longer, or in another
  /// process, the repeated request is refused, and the caller may try again in a new transaction. If `body`
  /// throws, its work is rolled back and the exception is passed on. An exception that may not happen again (a
  /// deadlock) is thrown as a retryable rolled_back.
  /// Of the run_options, only `stop`, `share` and `timeout` are used. `timeout` limits the search for a
  /// coordinator; the deadline is that of the transaction.
  template <class Body>
  [[nodiscard]] reply serve(std::string_view name, const headers& request, Body&& body,
                            const run_options& options = run_options{}) {
    if constexpr (std::is_void_v<std::invoke_result_t<Body&, tx&>>) {
      const auto silent = [&](tx& in) {
        body(in);
        return std::string();
      };
      return serve_erased(name, request, silent, options);
    } else {
      return serve_erased(
          name, request, [&](tx& in) -> std::string { return body(in); }, options);
    }
  }

  /// Returns the outcome of a transaction. Asks until it is final; after `timeout`, returns `unknown`.
  [[nodiscard]] vow::outcome wait(const std::string& xid, std::chrono::milliseconds timeout,
                                  std::stop_token stop = {});

  /// @private
  [[nodiscard]] const std::shared_ptr<sdk::client_core>& core() const { return core_; }

 private:
  void run_erased(std::string_view name, const run_options& options, const std::function<void(tx&)>& body);
  [[nodiscard]] reply serve_erased(std::string_view name, const headers& request,
                                   const std::function<std::string(tx&)>& body, const run_options& options);

  std::shared_ptr<sdk::client_core> core_;
};

}  // namespace vow
