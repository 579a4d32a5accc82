// A connection to a database server on which every request has a deadline. Each adapter derives its own
// session.
#pragma once

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "participant-sdk/cpp/databases/sql/watchdog.h"

#include "vow/sql.h"

namespace vow::sql {

// A control session runs phase two and recovery. It never runs the application's work, so Vow owns its
// settings.
enum class Role : std::uint8_t { work, control };

// Not thread-safe. Statements throw `failure`.
class Session {
 public:
  Session(std::unique_ptr<connection> conn, Watchdog& watchdog, Role role,
          std::chrono::milliseconds lock_timeout);
  virtual ~Session() = default;

  query_result run(const std::string& sql, std::string* notices = nullptr);
  // Runs SQL that ends with a prepare or a commit, and returns only if the server has acknowledged it as
  // replicated.
  virtual query_result run_replicated(const std::string& sql) { return run(sql); }
  // Same as run_replicated(), for new work, which must pass the WriteGate.
  void run_write(const std::string& sql);
  // Commits a local transaction. Without a write, it does not wait for the standby, so its success must not
  // open the gate.
  void commit(const std::string& sql, bool has_written);

  // Replaces the timeout of each request with one deadline, which also covers the application's statements.
  // `grace` lets a lock timeout that ends at the deadline report the better error.
  void set_deadline(Instant deadline, std::chrono::milliseconds grace = std::chrono::milliseconds(500));
  void clear_deadline();

  // Returns the application's handle, valid until end_work().
  // Throws a failure, because the driver may notice here that the connection is lost.
  [[nodiscard]] void* begin_work() {
    try {
      return connection_->begin_work();
    } catch (const std::exception& cause) {
      throw failure(describe_error(cause));
    }
  }
  void end_work() { connection_->end_work(); }
  // Returns the database error behind an exception thrown by run() or by the application's work.
  [[nodiscard]] error_info describe_error(const std::exception& cause) const;
  [[nodiscard]] connection& driver() const { return *connection_; }

  // Ends the session on the server. Later requests fail.
  void shut_down() { socket_.shut_down(); }
  [[nodiscard]] bool has_timed_out() const { return socket_.is_shut_down(); }
  // Returns false if the session is shut down, or may lead to a former primary.
  [[nodiscard]] bool is_current() const { return socket_.is_current() && !has_timed_out(); }
  // Returns false if the session is too old, or is not current.
  [[nodiscard]] bool is_reusable() const;
  // Returns a clean connection to the application's pool. Must be the last call.
  void release_to_pool() noexcept;

 protected:
  void write(const std::function<void()>& request);

  std::string release_sql_;  // undoes Vow's settings on a borrowed connection

 private:
  const std::unique_ptr<connection> connection_;
  Watchdog& watchdog_;
  Watchdog::Socket socket_;
  const std::chrono::milliseconds timeout_;
  const Instant opened_at_ = std::chrono::steady_clock::now();
  bool has_deadline_ = false;
};

// Calls `connect` twice. Throws misuse if both calls return the same connection.
void require_two_connections(Watchdog& watchdog, const connect_function& connect);

// Removes trailing spaces and newlines from an error message.
[[nodiscard]] std::string trimmed(std::string message);

}  // namespace vow::sql
