#include "participant-sdk/cpp/session/coordinator_session.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>

#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

std::optional<CoordinatorSession::Retry> retry_after_verdict(
    const rpc::CallResult<wire::TransactionResponse>& result) {
  if (!result.ok()) return CoordinatorSession::Retry{.reconnect = true};
  if (result->verdict == wire::Verdict::not_leader) {
    return CoordinatorSession::Retry{.reconnect = true, .leader = result->leader};
  }
  if (result->verdict == wire::Verdict::pending || result->verdict == wire::Verdict::unknown) {
    return CoordinatorSession::Retry{};
  }
  return std::nullopt;
}

}  // namespace

CoordinatorSession::CoordinatorSession(Runtime& runtime, ClusterOptions cluster, OnCommands on_commands)
    : runtime_(runtime),
      finder_(runtime, std::move(cluster), io_loop_, current_, errors_),
      poller_(runtime, current_, std::bind_front(std::move(on_commands), std::ref(*this))),
      thread_([this] { run(); }) {
  pthread_setname_np(thread_.native_handle(), "vow-sdk-link");
}

CoordinatorSession::~CoordinatorSession() { finish(); }

void CoordinatorSession::finish() {
  stop();
  if (thread_.joinable()) thread_.join();
}

void CoordinatorSession::stop() {
  current_.stop();
  poller_.wake();
}

void CoordinatorSession::time_jumped() {
  current_.time_jumped();
  poller_.wake();
}

void CoordinatorSession::serve(std::vector<std::string> resources, std::vector<std::string> steps) {
  poller_.change_announcement([&](Announcement& announcement) {
    if (resources == announcement.resources && steps == announcement.steps) return false;
    announcement.resources = std::move(resources);
    announcement.steps = std::move(steps);
    return true;
  });
}

void CoordinatorSession::define_saga(std::string name) {
  poller_.change_announcement([&](Announcement& announcement) {
    announcement.sagas.push_back(std::move(name));
    return true;
  });
}

void CoordinatorSession::undefine_saga(const std::string& name) {
  poller_.change_announcement([&](Announcement& announcement) {
    // Another thread may already have defined the name again, so only one entry is removed.
    const auto it = std::ranges::find(announcement.sagas, name);
    if (it != announcement.sagas.end()) announcement.sagas.erase(it);
    return true;
  });
}

Instant CoordinatorSession::election_deadline() const {
  return current_.down_since() +
         std::min<std::chrono::milliseconds>(1s, runtime_.options().coordinator_timeout);
}

Instant CoordinatorSession::outage_deadline() const {
  return current_.down_since() + runtime_.options().coordinator_timeout;
}

bool CoordinatorSession::await_connection(const std::stop_token& stop) {
  return is_connected() || connection(election_deadline(), stop) != nullptr;
}

void CoordinatorSession::abandon(const std::shared_ptr<Connection>& connection, const std::string& leader) {
  if (current_.abandon(*connection, leader)) poller_.wake();
}

void CoordinatorSession::throw_if_denied(const std::string& name) const {
  if (const std::string message = denial(); !message.empty()) throw access_denied(name, message);
}

std::optional<wire::TransactionResponse> CoordinatorSession::request(const Call& call, Instant until,
                                                                     const std::stop_token& stop) {
  auto response = request_unless_stopped(call, until, stop);
  if (response || !stop.stop_requested()) return response;
  return request_unless_stopped(call, std::min(until, now() + runtime_.options().call_timeout), {});
}

std::optional<wire::TransactionResponse> CoordinatorSession::request_unless_stopped(
    const Call& call, Instant until, const std::stop_token& stop) {
  const auto send = [&](Connection& connection, rpc::Done<wire::TransactionResponse> done) {
    const auto remaining = std::chrono::ceil<std::chrono::milliseconds>(until - now());
    if (remaining <= 0ms) return false;
    call(connection, std::min(remaining, runtime_.options().call_timeout), std::move(done));
    return true;
  };

  const auto result = call_leader<wire::TransactionResponse>(send, retry_after_verdict, until, stop);
  if (!result || retry_after_verdict(*result)) return std::nullopt;
  if ((*result)->verdict == wire::Verdict::overloaded) mark_overloaded();
  return **result;
}

std::optional<CoordinatorSession::Retry> CoordinatorSession::retry_after(const rpc::CallError& error) {
  if (const wire::Error* const failure = error.server_error()) {
    if (failure->code == wire::ErrorCode::not_leader) {
      return Retry{.reconnect = true, .leader = failure->leader};
    }
    if (failure->code == wire::ErrorCode::not_ready || failure->code == wire::ErrorCode::unknown) {
      return Retry{};
    }
  } else if (error.failure()->kind != rpc::CallFailure::Kind::rejected) {
    return Retry{.reconnect = true};
  }
  return std::nullopt;
}

void CoordinatorSession::run() {
  const auto announce = [this] { return poller_.take_announcement(); };

  LeaderHints hints;
  while (const auto connection = finder_.find(hints, announce)) {
    begin_session(connection);
    const Poller::End end = poller_.run(*connection);
    finder_.remember_epoch(end.epoch);

    hints = end.error ? note_failed_poll(*connection, *end.error) : end_session(*connection);
    current_.abandon(*connection);
    if (std::string leader = newer_leader(*connection); !leader.empty())
      hints.presumed_leader = std::move(leader);
  }
}

void CoordinatorSession::begin_session(const std::shared_ptr<Connection>& connection) {
  // This comes first, because the application's log handler may be slow, and a replaced session soon expires.
  unclosed_.replace_with(*connection, runtime_.options().call_timeout);

  const XidGenerator::Session& session = connection->xids->session();
  runtime_.log(log_level::info,
               fmt::format("session {} with the coordinator at {} (term {})",
                           txn::session_index(session.number), connection->address, session.term.value()));

  poller_.adopt(*connection);
  current_.publish(connection);
  runtime_.on_connected();
}

LeaderHints CoordinatorSession::end_session(Connection& connection) {
  // A connection that is still in use ends only because the announcement has changed. An agent then keeps its
  // session until the next one is open, because the votes of stateless participants fail while a resource has no
  // instance.
  const bool is_agent = finder_.cluster().kind == SessionKind::agent;
  if (is_agent && current_.is_in_use(connection)) return {.presumed_leader = connection.address};

  if (!connection.close_session()) return {.unresponsive = connection.address};
  unclosed_.forget(connection.session());
  return {.presumed_leader = connection.address};
}

LeaderHints CoordinatorSession::note_failed_poll(const Connection& connection, const rpc::CallError& error) {
  const std::string message = fmt::format("{}: {}", connection.address, error.message());
  runtime_.log(log_level::warning, message);
  errors_.record_failure(message);

  const wire::Error* const rejection = error.server_error();
  const bool is_redirected = rejection != nullptr && !rejection->leader.empty();
  return {.presumed_leader = is_redirected ? rejection->leader : connection.address};
}

std::string CoordinatorSession::newer_leader(Connection& connection) const {
  std::string successor = connection.monitor.successor();
  if (successor.empty()) return current_.redirect();

  runtime_.log(log_level::warning, fmt::format("the leader at {} does not respond; the new leader is at {}",
                                               connection.address, successor));
  return successor;
}

}  // namespace vow::sdk
