// The connections of one resource to a database server: a pool for the application's work, a pool for phase
// two and recovery, and a monitor that moves both to the new primary after a failover.
//
// The pools are separate because phase two releases the locks that the work may be waiting for.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "participant-sdk/cpp/databases/sql/pool.h"
#include "participant-sdk/cpp/databases/sql/session.h"
#include "participant-sdk/cpp/databases/sql/values.h"
#include "participant-sdk/cpp/support/errors.h"

#include "vow/database.h"

namespace vow::sql {

// Thread-safe. `Session` derives from sql::Session, and supplies the database's options, queries and errors.
template <class Session>
class Connections {
 public:
  using Lease = Pool<Session>::Lease;
  using Options = Session::Options;

  // `options` must outlive this object.
  Connections(connect_function connect, const Options& options)
      : options_(options),
        connect_(std::move(connect)),
        work_(make_pool(Role::work, options.max_connections)),
        control_(make_pool(Role::control, max_control())) {
    if (!options.keep_connections && !options.phase_two_connect) {
      throw sdk::bad_options("a resource that borrows its connections needs its own for phase two",
                             "set options::phase_two_connect to a function that opens a new connection");
    }
  }

  // Branches leave spare connections for the action callbacks that they may wait for.
  [[nodiscard]] Lease acquire_for_branch(const begin_request& request) {
    constexpr std::chrono::seconds max_shared_wait{2};
    const Instant now = std::chrono::steady_clock::now();
    const Instant until =
        request.is_shared ? std::min<Instant>(pool_deadline(), now + max_shared_wait) : pool_deadline();

    watchdog_.writes().note_work(now);
    return work_.acquire(until, work_.reserve(), request.cancellation);
  }
  [[nodiscard]] Lease acquire_for_action() {
    watchdog_.writes().note_work(std::chrono::steady_clock::now());
    return work_.acquire(pool_deadline());
  }
  // Returns a connection for an optional query. Throws unless one is free.
  [[nodiscard]] Lease acquire_spare() {
    return work_.acquire(std::chrono::steady_clock::now(), work_.reserve());
  }
  [[nodiscard]] Lease acquire_control() { return control_.acquire(pool_deadline()); }

  // Calls `use`, and repeats it on a new session if the connection has died while it was idle.
  void first_use(Lease& conn, const std::function<void(Session&)>& use) {
    for (;;) {
      try {
        use(*conn);
        return;
      } catch (const failure& cause) {
        const bool has_died_while_idle =
            conn.is_reused() && !conn->has_timed_out() && Session::is_lost(cause.info());
        if (!has_died_while_idle) throw;
      }

      drop_idle();
      conn.replace();
    }
  }

  // Calls `use`, possibly twice, with a control session. It must not leave a transaction open.
  void with_control(const std::function<void(Session&)>& use) {
    Lease conn = acquire_control();
    try {
      first_use(conn, use);
    } catch (const failure& cause) {
      if (!Session::is_lost(cause.info())) conn.release();
      throw;
    }
    conn.release();
  }

  // Runs a statement on a control session.
  query_result run(const std::string& sql) {
    query_result result;
    with_control([&](Session& conn) { result = conn.run(sql); });
    return result;
  }

  // Opens a session outside the pools.
  [[nodiscard]] std::unique_ptr<Session> open(Role role, bool must_be_writable) {
    const bool is_separate = role == Role::control && options_.phase_two_connect;
    const connect_function& connect = is_separate ? options_.phase_two_connect : connect_;

    try {
      // The application's pool has its own timeout, and may depend on the calling thread.
      auto conn = is_borrowed(role) ? connect() : watchdog_.connect(connect);
      auto session = std::make_unique<Session>(std::move(conn), watchdog_, role, options_);
      if (must_be_writable && !session->was_writable()) throw std::runtime_error("the server is read-only");
      if (role == Role::work && !is_borrowed(role) && check_) check_(*session);
      return session;
    } catch (const std::exception& cause) {
      if (role == Role::work) {
        watchdog_.writes().note_connect_failure(std::chrono::steady_clock::now(), trimmed(cause.what()));
      }
      if (dynamic_cast<const error*>(&cause) != nullptr) throw;
      throw Session::connect_error(trimmed(cause.what()));
    }
  }

  // Throws if a connect function always returns the same connection. Must precede all other use, which would close it.
  void require_new_connections() {
    try {
      if (options_.keep_connections) require_two_connections(watchdog_, connect_);
      if (options_.phase_two_connect) require_two_connections(watchdog_, options_.phase_two_connect);
    } catch (const error&) {
      throw;
    } catch (const std::exception& cause) {
      throw Session::connect_error(trimmed(cause.what()));
    }
  }

  // Throws if options::phase_two_connect leads to another database, where recovery would find no branches.
  void require_one_database() {
    if (!options_.phase_two_connect) return;
    Lease work = acquire_for_action();
    const std::string expected = text(work->run(Session::name_query).rows.at(0).at(0));
    work.release();

    const std::string found = text(run(Session::name_query).rows.at(0).at(0));
    if (found != expected) {
      throw sdk::bad_options("options::phase_two_connect leads to " + found + " instead of " + expected,
                             "connect both functions to the same database");
    }
  }

  // Sets a function that receives each new session for work, and throws to reject it. Must precede all concurrent use.
  void check_new_sessions(std::function<void(Session&)> check) { check_ = std::move(check); }

  // Starts the monitor, and accepts only a writable server from now on. An operator's read-only tools do not
  // call it.
  void follow_primary(std::function<void()> on_failover) {
    is_following_ = true;
    monitor_.emplace(std::chrono::seconds(1), [this, on_failover = std::move(on_failover)] {
      if (sentinel_) check_primary();
      if (sentinel_) return;
      const bool has_ended_outage = reconnect();
      if (has_ended_outage) on_failover();
    });
  }
  void stop_following() { monitor_.reset(); }

  void drop_idle() {
    work_.drop_idle();
    control_.drop_idle();
  }
  [[nodiscard]] std::uint32_t max_control() const {
    return static_cast<std::uint32_t>(std::max<std::size_t>(4, options_.max_connections / 2));
  }
  [[nodiscard]] std::string write_error() {
    return watchdog_.writes().error(std::chrono::steady_clock::now());
  }
  [[nodiscard]] const Pool<Session>& work_pool() const { return work_; }
  [[nodiscard]] const connect_function& connect() const { return connect_; }

 private:
  // The state of the connections that were open when the monitor's query failed.
  enum class Outage : std::uint8_t { none, closed, frozen, read_only };

  [[nodiscard]] Pool<Session> make_pool(Role role, std::size_t size) {
    return {size, !is_borrowed(role), [this, role] { return open(role, is_following_); },
            &Session::pool_error};
  }
  [[nodiscard]] bool is_borrowed(Role role) const { return role == Role::work && !options_.keep_connections; }
  [[nodiscard]] Instant pool_deadline() const {
    return std::chrono::steady_clock::now() + options_.pool_timeout;
  }

  // Starts a new generation of connections unless the sentinel's server responds and is writable.
  void check_primary() {
    try {
      const query_result writable = sentinel_->run(Session::writable_query);
      if (is_true(writable.rows.at(0).at(0))) return;
      outage_ = Outage::read_only;
    } catch (const std::exception&) {
      outage_ = sentinel_->has_timed_out() ? Outage::frozen : Outage::closed;
    }

    sentinel_.reset();
    watchdog_.start_generation();
    // Close the sockets in use too, because a read-only server lets running transactions prepare and commit,
    // although its successor may not receive them.
    if (outage_ == Outage::read_only) watchdog_.shut_down_outdated();
    drop_idle();
  }

  // Opens the sentinel. Returns true if that ends an outage.
  [[nodiscard]] bool reconnect() {
    try {
      sentinel_ = open(Role::control, /*must_be_writable=*/true);
    } catch (const std::exception&) {
      return false;
    }

    // Running work is ended only now, when its retry has a server to go to.
    if (outage_ == Outage::frozen) watchdog_.shut_down_outdated();
    const bool was_in_outage = outage_ != Outage::none;
    outage_ = Outage::none;
    return was_in_outage;
  }

  const Options& options_;
  const connect_function connect_;
  std::function<void(Session&)> check_;
  Watchdog watchdog_;
  std::atomic<bool> is_following_{false};
  Pool<Session> work_;
  Pool<Session> control_;

  // Only the monitor's thread uses the next two members.
  std::unique_ptr<Session> sentinel_;
  Outage outage_ = Outage::none;
  std::optional<sdk::PeriodicTask> monitor_;
};

}  // namespace vow::sql
