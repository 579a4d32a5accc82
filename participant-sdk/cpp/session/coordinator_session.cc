// Keeps one session with the cluster's leader, and replaces it when its connection fails.
//
// The leader sends commands to a session, and takes its expiry for the death of the process: it then rolls
// back the undecided transactions that began in it. Suppose that a connection breaks, and the process opens a
// new session a moment later. Its transactions continue over the new connection. But no poll keeps the old
// session alive, so it would expire, and the leader would roll back the work of a healthy process.
//
// A replaced session is therefore closed explicitly. Its own connection has usually failed, so every later
// connection repeats the close until the leader responds, or until a new term has ended all sessions. A new
// session is used only if it belongs to the same cluster as the earlier ones, and its node is not from before
// a restore.
#include "participant-sdk/cpp/session/coordinator_session.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>

#include "common/base/backoff.h"
#include "common/base/endpoint.h"
#include "participant-sdk/cpp/support/errors.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

constexpr std::uint16_t default_port = 7400;
constexpr BackoffOptions discovery_backoff{.first_ms = 50, .cap_ms = 1'000};
// The backoff while a caller waits for a connection, in the rounds that cover an election.
constexpr auto urgent_discovery_backoff = 100ms;
constexpr std::uint32_t max_urgent_rounds = 30;
// While there is no session, the client logs warnings. The first delay outlasts an ordinary election.
constexpr auto first_warning_delay = 2s;
constexpr auto warning_interval = 10s;
constexpr std::string_view superseded_message =
    "this node belongs to the cluster from before a restore, and must be stopped permanently";
// A pending poll keeps the session alive, so a longer wait would delay the rollback for a frozen process.
constexpr auto poll_wait = 1'000ms;
// LeaderMonitor detects a frozen leader long before this.
constexpr auto poll_timeout = 20'000ms;
constexpr auto close_session_timeout = 200ms;
constexpr std::int32_t max_commands_per_poll = 1'000;

rpc::ChannelOptions channel_options(const rpc::Credentials& credentials, const std::string& address,
                                    std::uint64_t seed, std::uint32_t round) {
  rpc::ChannelOptions options =
      credentials.channel_to(parse_endpoint(address).value_or(Endpoint{address, default_port}));
  options.connect_timeout_ms = 2'000;
  options.seed = seed;
  options.first_address = round - 1;  // Each attempt has a new channel, so the rounds rotate the addresses.
  return options;
}

XidGenerator::Session to_session(const wire::OpenSessionResponse& opened) {
  return {.cluster_id = static_cast<std::uint32_t>(opened.cluster_id),
          .epoch = static_cast<std::uint32_t>(opened.epoch),
          .term = Term(static_cast<std::uint64_t>(opened.term)),
          .number = txn::SessionNumber(static_cast<std::uint64_t>(opened.session)),
          .max_timeout_s = static_cast<std::uint32_t>(opened.max_timeout_s)};
}

std::string describe_open_error(const rpc::CallResult<wire::OpenSessionResponse>& opened, bool is_superseded,
                                bool is_late) {
  if (!opened) return opened.error().message();
  if (is_superseded) return std::string(superseded_message);
  if (is_late) return "the response arrived too late to be used";
  return fmt::format(
      "invalid session parameters (session {} of term {}, clock {} ms since 1970, maximum timeout {} s): "
      "the server's clock may be years off, or it is not a Vow coordinator",
      opened->session, opened->term, opened->clock_ms, opened->max_timeout_s);
}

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

// Closes a session. The leader would otherwise assign commands to it until it expires.
auto close_session(Connection& connection, std::int64_t session) {
  wire::CloseSessionRequest request;
  request.session = session;
  return connection.client().close_session(request, close_session_timeout);
}

}  // namespace

CoordinatorSession::CoordinatorSession(Runtime& runtime, Options cluster, OnCommands on_commands)
    : runtime_(runtime),
      cluster_(std::move(cluster)),
      on_commands_(std::move(on_commands)),
      io_loop_("vow-sdk-io"),
      down_since_(clock_.now()),
      random_(seed_),
      thread_([this] { run(); }) {
  pthread_setname_np(thread_.native_handle(), "vow-sdk-link");
}

CoordinatorSession::~CoordinatorSession() {
  finish();
  connection_.reset();
}

void CoordinatorSession::finish() {
  stop();
  if (thread_.joinable()) thread_.join();
}

void CoordinatorSession::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
}

void CoordinatorSession::time_jumped() {
  {
    // Take the mutex before notifying. Otherwise a thread between reading the clock and waiting would miss
    // the notification.
    const std::lock_guard lock(mutex_);
  }
  changed_.notify_all();
}

void CoordinatorSession::serve(std::vector<std::string> resources, std::vector<std::string> steps) {
  {
    const std::lock_guard lock(mutex_);
    if (resources == resources_ && steps == steps_) return;
    resources_ = std::move(resources);
    steps_ = std::move(steps);
    reopen_ = true;
  }
  changed_.notify_all();
}

void CoordinatorSession::define_saga(std::string name) {
  {
    const std::lock_guard lock(mutex_);
    sagas_.push_back(std::move(name));
    reopen_ = true;
  }
  changed_.notify_all();
}

void CoordinatorSession::undefine_saga(const std::string& name) {
  {
    const std::lock_guard lock(mutex_);
    // Another thread may already have defined the name again.
    if (const auto it = std::ranges::find(sagas_, name); it != sagas_.end()) sagas_.erase(it);
    reopen_ = true;
  }
  changed_.notify_all();
}

std::shared_ptr<Connection> CoordinatorSession::connection(Instant until, const std::stop_token& stop,
                                                           OnOutage on_outage) {
  std::unique_lock lock(mutex_);
  if (on_outage == OnOutage::fail)
    until = std::min<Instant>(until, down_since_ + options_.coordinator_timeout);

  ++waiters_;
  if (waiters_ == 1 && !connection_) changed_.notify_all();  // shortens back_off()
  clock_.wait(changed_, lock, stop, until, [&] { return stopping_ || connection_; });
  --waiters_;
  return stopping_ ? nullptr : connection_;
}

Instant CoordinatorSession::election_deadline() const {
  const std::lock_guard lock(mutex_);
  return down_since_ + std::min<std::chrono::milliseconds>(1s, options_.coordinator_timeout);
}

Instant CoordinatorSession::outage_deadline() const {
  const std::lock_guard lock(mutex_);
  return down_since_ + options_.coordinator_timeout;
}

bool CoordinatorSession::is_unreachable() const {
  const std::lock_guard lock(mutex_);
  return !connection_ && clock_.now() >= down_since_ + options_.coordinator_timeout;
}

bool CoordinatorSession::await_connection(const std::stop_token& stop) {
  return is_connected_ || connection(election_deadline(), stop) != nullptr;
}

bool CoordinatorSession::has_expired() const {
  const std::lock_guard lock(mutex_);
  return !connection_ && clock_.now() >= down_since_ + expires_after_.load();
}

void CoordinatorSession::abandon(const std::shared_ptr<Connection>& connection, const std::string& leader) {
  {
    const std::lock_guard lock(mutex_);
    if (connection_ != connection) return;
    connection_.reset();
    is_connected_ = false;
    down_since_ = clock_.now();
    if (!leader.empty()) leader_hint_ = leader;
  }
  changed_.notify_all();
}

std::string CoordinatorSession::last_error() const {
  const std::lock_guard lock(mutex_);
  if (!wrong_cluster_.empty()) return wrong_cluster_;
  if (!denial_.empty()) return denial_;
  return last_error_;
}

std::string CoordinatorSession::denial() const {
  const std::lock_guard lock(mutex_);
  return denial_;
}

void CoordinatorSession::throw_if_denied(const std::string& name) const {
  if (const std::string message = denial(); !message.empty()) throw access_denied(name, message);
}

std::optional<wire::TransactionResponse> CoordinatorSession::request(const Call& call, Instant until,
                                                                     const std::stop_token& stop) {
  auto response = request_unless_stopped(call, until, stop);
  if (response || !stop.stop_requested()) return response;
  return request_unless_stopped(call, std::min(until, clock_.now() + options_.call_timeout), {});
}

std::optional<wire::TransactionResponse> CoordinatorSession::request_unless_stopped(
    const Call& call, Instant until, const std::stop_token& stop) {
  const auto send = [&](Connection& connection, rpc::Done<wire::TransactionResponse> done) {
    const auto remaining = std::chrono::ceil<std::chrono::milliseconds>(until - clock_.now());
    if (remaining <= 0ms) return false;
    call(connection, std::min(remaining, options_.call_timeout), std::move(done));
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

std::shared_ptr<CoordinatorSession::Send> CoordinatorSession::on_each_connection(Send send) {
  auto handle = std::make_shared<Send>(std::move(send));
  {
    const std::lock_guard lock(mutex_);
    std::erase_if(sends_, [](const auto& item) { return item.expired(); });
    sends_.push_back(handle);
  }

  if (const auto current = connection(clock_.now(), {})) (*handle)(*current);
  return handle;
}

void CoordinatorSession::on_next_connection(Send send) {
  constexpr std::size_t max_deferred_sends = 1'000;

  std::unique_lock lock(mutex_);
  if (!is_connected_) {
    if (deferred_sends_.size() < max_deferred_sends) deferred_sends_.push_back(std::move(send));
    return;
  }

  const std::shared_ptr<Connection> current = connection_;
  lock.unlock();
  send(*current);
}

void CoordinatorSession::run() {
  while (const auto connection = find_leader()) {
    close_replaced_sessions(*connection);
    publish(connection);
    poll(connection);
    abandon(connection);

    std::string successor = connection->monitor.successor();
    if (!successor.empty()) {
      runtime_.log(log_level::warning,
                   fmt::format("the leader at {} does not respond; the new leader is at {}",
                               connection->address, successor));
      const std::lock_guard lock(mutex_);
      leader_hint_ = std::move(successor);
    }
  }
}

// A session that expires makes the leader roll back the transactions that began in it, which may still be running.
// The close in end_session() does not suffice, because the connection that it uses has usually just failed.
void CoordinatorSession::close_replaced_sessions(Connection& connection) {
  std::set<std::int64_t> replaced;
  {
    const std::lock_guard lock(mutex_);
    replaced = unclosed_;
    unclosed_.insert(connection.session());
  }

  for (const std::int64_t session : replaced) {
    const auto on_response = [this, session](const rpc::CallResult<wire::Empty>& closed) {
      if (!closed.ok() && closed.error().failure() != nullptr) return;  // The next connection repeats it.
      const std::lock_guard lock(mutex_);
      unclosed_.erase(session);
    };

    wire::CloseSessionRequest request;
    request.session = session;
    connection.client().close_session(request, options_.call_timeout, on_response);
  }
}

void CoordinatorSession::publish(const std::shared_ptr<Connection>& connection) {
  runtime_.log(log_level::info, fmt::format("session {} with the coordinator at {} (term {})",
                                            txn::session_index(connection->xids->session().number),
                                            connection->address, connection->xids->session().term.value()));

  std::vector<std::weak_ptr<Send>> sends;
  std::vector<Send> deferred;
  {
    const std::lock_guard lock(mutex_);
    connection_ = connection;
    is_connected_ = true;
    denial_.clear();
    wrong_cluster_.clear();
    sends = sends_;
    deferred.swap(deferred_sends_);
  }
  changed_.notify_all();

  for (const auto& item : sends) {
    if (const auto send = item.lock()) (*send)(*connection);
  }
  for (const Send& send : deferred) send(*connection);
  runtime_.on_connected();
}

// Returns null on shutdown.
std::shared_ptr<Connection> CoordinatorSession::find_leader() {
  Instant warn_at = clock_.now() + first_warning_delay;
  for (std::uint32_t round = 1;; ++round) {
    std::vector<std::string> candidates;
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) return nullptr;
      if (denied_round_ + 1 < round) denial_.clear();
      if (!leader_hint_.empty()) candidates.push_back(std::exchange(leader_hint_, {}));
    }

    if (const auto& tls = runtime_.credentials().tls) {
      const auto reloaded = tls->reload();
      if (!reloaded) {
        runtime_.log(log_level::warning, "cannot reload the TLS certificates: " + reloaded.error());
      }
    }

    // Try an unresponsive member last, because its timeout could cost the lease.
    std::remove_copy(cluster_.endpoints.begin(), cluster_.endpoints.end(), std::back_inserter(candidates),
                     unresponsive_);
    if (!unresponsive_.empty()) candidates.push_back(std::exchange(unresponsive_, {}));

    // Follow a redirect next, unless it is unconfirmed and that member was already tried in this round.
    const std::size_t max_attempts = cluster_.endpoints.size() * 2 + 2;
    for (std::size_t i = 0; i < candidates.size() && i < max_attempts; ++i) {
      Redirect redirect;
      if (auto connection = open_session(candidates[i], round, redirect)) return connection;

      const auto untried = candidates.begin() + static_cast<std::ptrdiff_t>(i + 1);
      const bool is_new = std::find(candidates.begin(), untried, redirect.address) == untried;
      if (redirect.is_confirmed || (!redirect.address.empty() && is_new)) {
        candidates.insert(untried, redirect.address);
      }
    }

    if (clock_.now() >= warn_at) {
      warn_at = clock_.now() + warning_interval;
      const std::lock_guard lock(mutex_);
      const bool is_logged = !denial_.empty() || !wrong_cluster_.empty();
      if (!is_logged) runtime_.log(log_level::warning, "cannot reach the cluster's leader: " + last_error_);
    }
    back_off(round);
  }
}

// Idle processes back off exponentially, so that thousands of them do not disturb the election.
void CoordinatorSession::back_off(std::uint32_t round) {
  const Instant now = clock_.now();
  const Instant until = now + std::chrono::milliseconds(backoff_ms(discovery_backoff, round, random_));
  wait_until(std::min<Instant>(until, now + urgent_discovery_backoff));

  std::unique_lock lock(mutex_);
  clock_.wait(changed_, lock, {}, until,
              [&] { return stopping_ || (waiters_ > 0 && round <= max_urgent_rounds); });
}

std::shared_ptr<Connection> CoordinatorSession::open_session(const std::string& address, std::uint32_t round,
                                                             Redirect& redirect) {
  const std::uint64_t seed = random_.next();
  const auto channel_to = [&credentials = runtime_.credentials(), seed, round](const std::string& member,
                                                                               std::uint32_t attempt) {
    return channel_options(credentials, member, seed, round + attempt);
  };
  auto connection = std::make_shared<Connection>(
      io_loop_, channel_to(address, 0),
      LeaderMonitor::Options{address, cluster_.endpoints, cluster_id_, channel_to}, runtime_.probe());

  wire::OpenSessionRequest request;
  request.process = options_.process;
  if (cluster_.kind == SessionKind::agent) {
    request.__set_is_agent(true);
    request.__set_superseded_incarnations({superseded_.begin(), superseded_.end()});
  }
  if (known_epoch_) request.__set_known_epoch(*known_epoch_);
  {
    const std::lock_guard lock(mutex_);
    if (stopping_) return nullptr;
    for (const std::string& resource : resources_) request.resources.emplace_back().resource = resource;
    request.steps = steps_;
    request.sagas = sagas_;
    reopen_ = false;
  }

  const Instant sent_at = clock_.now();
  const auto opened = connection->client().open_session(request, options_.call_timeout);
  const Instant now = clock_.now();

  // Adopt the session only if the response is valid and timely. If this process was paused during the call,
  // the leader's clock reading is stale, and deadlines computed from it would already have passed.
  const bool is_late = now - sent_at > options_.call_timeout;
  const auto clock_ms = opened ? static_cast<std::uint64_t>(opened->clock_ms) : 0;
  const bool is_valid = opened && XidGenerator::is_valid(to_session(*opened), clock_ms);
  const bool is_superseded = opened && superseded_.contains(opened->incarnation);
  if (is_valid && !is_late && !is_superseded) {
    adopt_session(*connection, *opened, now);
    if (!check_cluster(*connection, static_cast<std::uint32_t>(opened->home_cluster_id))) return nullptr;
    return connection;
  }

  // Close an unusable session, and choose the next member to try. A successor that the monitor has reached
  // takes precedence over the member's hint.
  if (opened) (void)close_session(*connection, opened->session);
  const wire::Error* const rejection = opened ? nullptr : opened.error().server_error();
  if (rejection != nullptr) redirect.address = rejection->leader;
  std::string successor = connection->monitor.successor();
  if (!successor.empty()) redirect = {.address = std::move(successor), .is_confirmed = true};

  const std::string cause = describe_open_error(opened, is_superseded, is_late);
  record_open_error(fmt::format("{}: {}", address, cause), is_denial(rejection), round);
  return nullptr;
}

void CoordinatorSession::adopt_session(Connection& connection, const wire::OpenSessionResponse& opened,
                                       Instant now) {
  superseded_.insert(opened.superseded_incarnations.begin(), opened.superseded_incarnations.end());
  expires_after_ = std::chrono::milliseconds(opened.expires_after_ms);

  // Sessions end with their term.
  const bool is_same_term =
      known_epoch_ && known_epoch_->incarnation == opened.incarnation && known_epoch_->term == opened.term;
  if (!is_same_term) {
    const std::lock_guard lock(mutex_);
    unclosed_.clear();
  }

  known_epoch_.emplace();
  known_epoch_->incarnation = opened.incarnation;
  known_epoch_->term = opened.term;
  known_epoch_->epoch = opened.epoch;

  const XidGenerator::Session session = to_session(opened);
  connection.xids.emplace(session, static_cast<std::uint64_t>(opened.clock_ms), now);
  connection.monitor.set_session(session.cluster_id, opened.term);
  is_drained_ = opened.drained;
}

void CoordinatorSession::record_open_error(const std::string& message, bool is_denied, std::uint32_t round) {
  const std::lock_guard lock(mutex_);
  if (last_error_ != message) runtime_.log(log_level::debug, message);
  if (is_denied) {
    if (denial_.empty()) runtime_.log(log_level::error, message);
    denial_ = message;
    denied_round_ = round;
  }
  last_error_ = message;
}

bool CoordinatorSession::check_cluster(Connection& connection, std::uint32_t home_id) {
  const std::uint32_t found = connection.xids->session().cluster_id;
  std::string message;
  if (cluster_id_ == 0) {
    if (cluster_.admit) message = cluster_.admit(found, home_id);
    if (message.empty()) cluster_id_ = found;
  }
  is_rejected_ = !message.empty();
  if (found == cluster_id_) return true;

  (void)close_session(connection, connection.session());
  if (message.empty()) {
    message = fmt::format(
        "{} belongs to cluster {}, but this client uses cluster {}: the endpoints are wrong, or the cluster "
        "has lost its data and was initialized again (`vow explain VOW-1018`)",
        connection.address, found, cluster_id_.load());
  }

  const std::lock_guard lock(mutex_);
  const bool is_first_error = wrong_cluster_.empty();
  wrong_cluster_ = message;
  if (is_first_error) runtime_.log(log_level::error, message);
  return false;
}

void CoordinatorSession::poll(const std::shared_ptr<Connection>& connection) {
  const auto polling = std::make_shared<PollResult>();
  const auto on_response = [this, polling](rpc::CallResult<wire::PollResponse> response) {
    {
      const std::lock_guard lock(mutex_);
      polling->emplace(std::move(response));
    }
    changed_.notify_all();
  };

  wire::PollRequest request;
  request.session = connection->session();
  request.max_commands = max_commands_per_poll;
  request.wait_ms = static_cast<std::int32_t>(poll_wait.count());

  while (true) {
    send_reports(*connection);  // First, so that the coordinator does not resend these commands.
    request.__set_drained(is_drained_);
    connection->client().poll(request, poll_timeout + options_.call_timeout, on_response);
    auto response = wait_for(*polling, connection);
    if (!response) break;

    if (!*response) {
      const wire::Error* failure = response->error().server_error();
      const std::string message = fmt::format("{}: {}", connection->address, response->error().message());
      runtime_.log(log_level::warning, message);
      const std::lock_guard lock(mutex_);
      last_error_ = message;
      leader_hint_ = failure != nullptr && !failure->leader.empty() ? failure->leader : connection->address;
      return;
    }

    wire::PollResponse& polled = **response;
    connection->xids->update_clock(static_cast<std::uint64_t>(polled.clock_ms), clock_.now());
    known_epoch_->epoch = polled.epoch;
    is_drained_ = polled.drained;
    connection->xids->update_epoch(static_cast<std::uint32_t>(polled.epoch));
    if (polled.commands.empty()) continue;

    // A process that finishes its own branches receives commands that it is about to report. Delaying the
    // next poll lets the reports arrive first.
    const bool has_new_commands = on_commands_(*this, std::move(polled.commands));
    if (!has_new_commands) wait_until(clock_.now() + batch_window);
  }

  end_session(*connection);
}

void CoordinatorSession::end_session(Connection& connection) {
  send_reports(connection);  // the last chance on this session

  // An agent's old session stays until close_replaced_sessions(), because the votes of stateless participants
  // fail while a resource has no instance.
  if (cluster_.kind == SessionKind::agent) {
    const std::lock_guard lock(mutex_);
    if (reopen_ && !stopping_ && connection_.get() == &connection) {
      leader_hint_ = connection.address;
      return;
    }
  }

  const auto closed = close_session(connection, connection.session());
  if (!closed && closed.error().failure() != nullptr) {
    unresponsive_ = connection.address;
    return;
  }

  const std::lock_guard lock(mutex_);
  unclosed_.erase(connection.session());
  if (leader_hint_.empty()) leader_hint_ = connection.address;
}

CoordinatorSession::PollResult CoordinatorSession::wait_for(PollResult& polling,
                                                            const std::shared_ptr<Connection>& connection) {
  std::unique_lock lock(mutex_);
  while (!polling) {
    if (stopping_ || reopen_ || connection_ != connection) return std::nullopt;

    if (reports_.empty()) {
      changed_.wait(lock);
    } else if (clock_.now() < next_report_at_) {
      changed_.wait_until(lock, clock_.to_steady(next_report_at_));
    } else {
      lock.unlock();
      send_reports(*connection);
      lock.lock();
    }
  }
  return std::exchange(polling, std::nullopt);
}

void CoordinatorSession::wait_until(Instant until, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  clock_.wait(changed_, lock, stop, until, [&] { return stopping_; });
}

}  // namespace vow::sdk
