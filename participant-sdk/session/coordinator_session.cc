#include "participant-sdk/session/coordinator_session.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>

#include "coordinator/common/base/backoff.h"
#include "coordinator/common/base/endpoint.h"

namespace vow::sdk {
namespace {

using namespace std::chrono_literals;

constexpr std::uint16_t port_default = 7400;
constexpr BackoffOptions discovery_backoff{.first_ms = 50, .cap_ms = 1'000};
constexpr auto poll_wait = 20'000ms;
constexpr auto goodbye_timeout = 200ms;
constexpr std::int32_t commands_of_a_poll_max = 1'000;

rpc::ChannelOptions channel_to(const std::string& address, std::uint64_t seed) {
  rpc::ChannelOptions options;
  const auto endpoint = parse_endpoint(address);
  options.host = endpoint ? endpoint->host : address;
  options.port = endpoint ? endpoint->port : port_default;
  options.connect_ms_max = 2'000;
  options.seed = seed;
  return options;
}

Minter::Session session_of(const wire::SessionOpened& opened) {
  return {.cell = static_cast<std::uint32_t>(opened.cell),
          .incarnation = static_cast<std::uint32_t>(opened.incarnation),
          .term = Term(static_cast<std::uint64_t>(opened.term)),
          .number = txn::SessionNumber(static_cast<std::uint64_t>(opened.session)),
          .timeout_s_max = static_cast<std::uint32_t>(opened.timeout_s_max)};
}

std::string impossible(const wire::SessionOpened& opened) {
  return fmt::format(
      "invalid session parameters (session {} of term {}, clock {} ms since 1970, maximum timeout {} s): "
      "the server's clock may be years off, or it is not a Vow coordinator",
      opened.session, opened.term, opened.clock_ms, opened.timeout_s_max);
}

std::optional<Link::Retry> retry_after_verdict(const rpc::CallResult<wire::Answer>& result) {
  if (!result.ok()) return Link::Retry{.reconnect = true};
  if (result->verdict == wire::Verdict::ask_leader) return Link::Retry{true, result->leader};
  if (result->verdict == wire::Verdict::pending || result->verdict == wire::Verdict::unknown)
    return Link::Retry{};
  return std::nullopt;
}

}  // namespace

Link::Link(Runtime& runtime, OnCommands on_commands)
    : runtime_(runtime),
      on_commands_(std::move(on_commands)),
      reactor_("vow-sdk-io"),
      down_since_(clock_.now()),
      random_(seed_),
      thread_([this] { run(); }) {
  pthread_setname_np(thread_.native_handle(), "vow-sdk-link");
}

Link::~Link() {
  finish();
  connection_.reset();
}

void Link::finish() {
  stop();
  if (thread_.joinable()) thread_.join();
}

void Link::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
}

void Link::time_jumped() {
  { const std::lock_guard lock(mutex_); }  // Ensures that no thread is between reading the clock and waiting.
  changed_.notify_all();
}

void Link::serve(std::vector<std::string> resources, std::vector<std::string> steps) {
  {
    const std::lock_guard lock(mutex_);
    serves_ = std::move(resources);
    steps_ = std::move(steps);
    reopen_ = true;
  }
  changed_.notify_all();
}

std::shared_ptr<Connection> Link::connection(Instant until, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  clock_.wait(changed_, lock, stop, until, [&] { return stopping_ || connection_; });
  return stopping_ ? nullptr : connection_;
}

bool Link::is_up_soon(const std::stop_token& stop) {
  Instant until;
  {
    const std::lock_guard lock(mutex_);
    if (connection_) return true;
    until = down_since_ + std::chrono::seconds(1);
  }
  return connection(until, stop) != nullptr;
}

void Link::doubt(const std::shared_ptr<Connection>& connection, const std::string& leader) {
  {
    const std::lock_guard lock(mutex_);
    if (connection_ != connection) return;
    connection_.reset();
    down_since_ = clock_.now();
    if (!leader.empty()) hint_ = leader;
  }
  changed_.notify_all();
}

std::string Link::problem() const {
  const std::lock_guard lock(mutex_);
  return problem_;
}

std::optional<wire::Answer> Link::ask(const Call& call, Instant until, const std::stop_token& stop) {
  const auto answer = ask_unless_stopped(call, until, stop);
  if (answer || !stop.stop_requested()) return answer;
  return ask_unless_stopped(call, std::min(until, clock_.now() + options_.call_timeout), {});
}

std::optional<wire::Answer> Link::ask_unless_stopped(const Call& call, Instant until,
                                                     const std::stop_token& stop) {
  const auto send = [&](Connection& connection, rpc::Done<wire::Answer> done) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - clock_.now());
    if (left > 0ms) call(connection, std::min(left, options_.call_timeout), std::move(done));
    return left > 0ms;
  };
  const auto result = call_leader<wire::Answer>(send, retry_after_verdict, until, stop);
  if (!result || retry_after_verdict(*result)) return std::nullopt;
  return **result;
}

std::optional<Link::Retry> Link::retry_after(const rpc::CallError& error) {
  if (const wire::Problem* const why = error.problem()) {
    if (why->code == wire::ProblemCode::ask_leader) return Retry{true, why->leader};
    if (why->code == wire::ProblemCode::not_ready || why->code == wire::ProblemCode::unknown) return Retry{};
  } else if (error.failure()->kind != rpc::CallFailure::Kind::refused) {
    return Retry{.reconnect = true};
  }
  return std::nullopt;
}

std::shared_ptr<Link::Send> Link::on_each_connection(Send send) {
  auto kept = std::make_shared<Send>(std::move(send));
  {
    const std::lock_guard lock(mutex_);
    std::erase_if(sends_, [](const auto& each) { return each.expired(); });
    sends_.push_back(kept);
  }
  if (const auto up = connection(clock_.now(), {})) (*kept)(*up);
  return kept;
}

void Link::run() {
  while (true) {
    const auto connection = find_leader();
    if (!connection) return;
    publish(connection);
    poll(connection);
    doubt(connection);
  }
}

void Link::publish(const std::shared_ptr<Connection>& connection) {
  runtime_.log(log_level::info, fmt::format("session {} with the coordinator at {} (term {})",
                                            txn::nth_of(connection->minter->session().number),
                                            connection->address, connection->minter->session().term.value()));
  std::vector<std::weak_ptr<Send>> sends;
  {
    const std::lock_guard lock(mutex_);
    connection_ = connection;
    sends = sends_;
  }
  changed_.notify_all();
  for (const auto& each : sends) {
    if (const auto send = each.lock()) (*send)(*connection);
  }
  runtime_.on_connected();
}

// Returns null on shutdown.
std::shared_ptr<Connection> Link::find_leader() {
  for (std::uint32_t round = 1;; ++round) {
    std::vector<std::string> candidates;
    {
      const std::lock_guard lock(mutex_);
      if (stopping_) return nullptr;
      reopen_ = false;
      if (!hint_.empty()) candidates.push_back(std::exchange(hint_, {}));
    }
    // Try an unresponsive member last, because its timeout could cost the lease.
    std::remove_copy(options_.coordinators.begin(), options_.coordinators.end(),
                     std::back_inserter(candidates), silent_);
    if (!silent_.empty()) candidates.push_back(std::exchange(silent_, {}));
    // Follow a redirect next, unless that member was already tried in this round.
    for (std::size_t i = 0; i < candidates.size() && i < options_.coordinators.size() * 2 + 2; ++i) {
      std::string leads;
      if (auto connection = open_at(candidates[i], leads)) return connection;
      const bool is_new =
          !leads.empty() &&
          std::find(candidates.begin(), candidates.begin() + static_cast<std::ptrdiff_t>(i + 1), leads) ==
              candidates.begin() + static_cast<std::ptrdiff_t>(i + 1);
      if (is_new) candidates.insert(candidates.begin() + static_cast<std::ptrdiff_t>(i + 1), leads);
    }
    wait_until(clock_.now() + std::chrono::milliseconds(backoff_ms(discovery_backoff, round, random_)));
  }
}

std::shared_ptr<Connection> Link::open_at(const std::string& address, std::string& leads) {
  auto connection =
      std::make_shared<Connection>(reactor_, channel_to(address, random_.next()), address, runtime_.probe());
  wire::OpenSession request;
  request.process = options_.process;
  request.__set_owner(owner());
  {
    const std::lock_guard lock(mutex_);
    if (stopping_) return nullptr;
    for (const std::string& resource : serves_) request.serves.emplace_back().resource = resource;
    request.steps = steps_;
  }
  const Instant asked = clock_.now();
  const auto opened = connection->client().open_session(request, options_.call_timeout);
  const Instant now = clock_.now();
  // If this process was paused during the call, the leader's clock reading is stale, and deadlines computed
  // from it would already have passed.
  const bool is_late = now - asked > options_.call_timeout;
  const auto clock_ms = opened ? static_cast<std::uint64_t>(opened->clock_ms) : 0;
  const bool is_possible = opened && Minter::is_possible(session_of(*opened), clock_ms);
  if (is_possible && !is_late) {
    connection->minter.emplace(session_of(*opened), clock_ms, now);
    return connection;
  }
  if (!opened && opened.error().problem() != nullptr) leads = opened.error().problem()->leader;
  const std::string why = fmt::format("{}: {}", address,
                                      !opened   ? opened.error().text()
                                      : is_late ? std::string("the response arrived too late to be used")
                                                : impossible(*opened));
  const std::lock_guard lock(mutex_);
  if (problem_ != why) runtime_.log(log_level::debug, why);
  problem_ = why;
  return nullptr;
}

struct Link::Polling {
  bool is_out = false;  // a poll is in flight
  std::optional<rpc::CallResult<wire::Polled>> answer;
};

void Link::poll(const std::shared_ptr<Connection>& connection) {
  const auto polling = std::make_shared<Polling>();
  wire::Poll request;
  request.session = connection->session();
  request.commands_max = commands_of_a_poll_max;
  request.wait_ms = static_cast<std::int32_t>(poll_wait.count());
  while (true) {
    send_reports(*connection);  // First, so that the coordinator does not resend these commands.
    connection->client().poll(request, poll_wait + options_.call_timeout,
                              [this, polling](rpc::CallResult<wire::Polled> answer) {
                                {
                                  const std::lock_guard lock(mutex_);
                                  polling->answer.emplace(std::move(answer));
                                }
                                changed_.notify_all();
                              });
    auto answer = wait_for(*polling, connection);
    if (!answer) break;
    if (!*answer) {
      const wire::Problem* problem = answer->error().problem();
      const std::string why = fmt::format("{}: {}", connection->address, answer->error().text());
      runtime_.log(log_level::warning, why);
      const std::lock_guard lock(mutex_);
      problem_ = why;
      hint_ = problem != nullptr && !problem->leader.empty() ? problem->leader : connection->address;
      return;
    }
    connection->minter->clock(static_cast<std::uint64_t>((*answer)->clock_ms), clock_.now());
    // A process that finishes its own branches receives commands that it is about to report. Delaying the
    // next poll lets the reports arrive first.
    if (!(*answer)->commands.empty() && !on_commands_(std::move((*answer)->commands)))
      wait_until(clock_.now() + gathering);
  }
  send_all_reports(*connection);  // the last chance on this session
  // Close the session, so that the leader need not wait for it to expire.
  wire::CloseSession goodbye;
  goodbye.session = connection->session();
  const auto closed = connection->client().close_session(goodbye, goodbye_timeout);
  if (!closed && closed.error().failure() != nullptr) {
    silent_ = connection->address;
    return;
  }
  const std::lock_guard lock(mutex_);
  if (hint_.empty()) hint_ = connection->address;
}

std::optional<rpc::CallResult<wire::Polled>> Link::wait_for(Polling& polling,
                                                            const std::shared_ptr<Connection>& connection) {
  std::unique_lock lock(mutex_);
  while (!polling.answer) {
    if (stopping_ || reopen_ || connection_ != connection) return std::nullopt;
    if (reports_.empty() || reporting_) {
      changed_.wait(lock);
    } else if (clock_.now() < report_again_) {
      changed_.wait_until(lock, clock_.on_machine(report_again_));
    } else {
      lock.unlock();
      send_reports(*connection);
      lock.lock();
    }
  }
  return std::exchange(polling.answer, std::nullopt);
}

void Link::wait_until(Instant until, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  clock_.wait(changed_, lock, stop, until, [&] { return stopping_; });
}

}  // namespace vow::sdk
