#include "participant-sdk/cpp/databases/sql/session.h"

#include <mutex>
#include <utility>
#include <vector>

#include "common/base/scope_exit.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sql {
namespace {

constexpr std::chrono::minutes max_session_age{30};

// Keeps the wrapper until the process exits, because its destructor would close the application's connection.
void keep_forever(std::unique_ptr<connection> conn) {
  static std::mutex mutex;
  static auto& kept = *new std::vector<std::unique_ptr<connection>>;
  const std::lock_guard lock(mutex);
  kept.push_back(std::move(conn));
}

}  // namespace

Session::Session(std::unique_ptr<connection> conn, Watchdog& watchdog, Role role,
                 std::chrono::milliseconds lock_timeout)
    : connection_(std::move(conn)),
      watchdog_(watchdog),
      socket_(watchdog, connection_->socket()),
      timeout_(role == Role::control ? request_timeout : request_timeout + lock_timeout) {}

query_result Session::run(const std::string& sql, std::string* notices) {
  if (!has_deadline_) socket_.set_deadline(std::chrono::steady_clock::now() + timeout_);
  const ScopeExit disarm([&] {
    if (!has_deadline_) clear_deadline();
  });

  try {
    return notices == nullptr ? connection_->run(sql) : connection_->run_with_notices(sql, *notices);
  } catch (const failure& cause) {
    throw failure(describe_error(cause));
  }
}

void Session::run_write(const std::string& sql) {
  write([&] { run_replicated(sql); });
}

void Session::commit(const std::string& sql, bool has_written) {
  if (has_written) {
    run_write(sql);
  } else {
    run_replicated(sql);
  }
}

void Session::write(const std::function<void()>& request) {
  WriteGate& gate = watchdog_.writes();
  gate.enter(std::chrono::steady_clock::now());

  const bool was_open = !has_timed_out();
  try {
    request();
  } catch (const std::exception& cause) {
    const bool has_just_timed_out = was_open && has_timed_out();
    gate.fail(std::chrono::steady_clock::now(), describe_error(cause), has_just_timed_out);
    throw;
  }
  gate.succeed(std::chrono::steady_clock::now());
}

void Session::set_deadline(Instant deadline, std::chrono::milliseconds grace) {
  has_deadline_ = true;
  socket_.set_deadline(deadline == Instant::max() ? deadline : deadline + grace);
}

void Session::clear_deadline() {
  has_deadline_ = false;
  socket_.set_deadline(Instant::max());
}

error_info Session::describe_error(const std::exception& cause) const {
  const auto* const known = dynamic_cast<const failure*>(&cause);
  error_info info = known != nullptr ? known->info() : connection_->describe_error(cause);
  info.message = trimmed(std::move(info.message));

  // The driver would blame the server for closing the connection.
  if (known != nullptr && has_timed_out()) {
    info.message = "Vow closed the connection, because its deadline passed or the primary changed";
    info.connection_lost = true;
  }
  return info;
}

bool Session::is_reusable() const {
  return is_current() && std::chrono::steady_clock::now() < opened_at_ + max_session_age;
}

void Session::release_to_pool() noexcept {
  try {
    if (!release_sql_.empty()) run(release_sql_);
    connection_->release_to_pool();
  } catch (const std::exception&) {
    // The connection is closed instead.
  }
}

void require_two_connections(Watchdog& watchdog, const connect_function& connect) {
  std::unique_ptr<connection> first = watchdog.connect(connect);
  std::unique_ptr<connection> second = watchdog.connect(connect);
  if (first == nullptr || second == nullptr) return;  // The session's constructor reports that.

  if (first->socket() >= 0 && first->socket() == second->socket()) {
    keep_forever(std::move(first));
    keep_forever(std::move(second));
    throw sdk::bad_options("the connect function has returned the same connection twice",
                           "open a new connection on each call, because Vow uses several concurrently");
  }

  first->release_to_pool();
  second->release_to_pool();
}

std::string trimmed(std::string message) {
  while (!message.empty() && (message.back() == '\n' || message.back() == ' ')) message.pop_back();
  return message;
}

}  // namespace vow::sql
