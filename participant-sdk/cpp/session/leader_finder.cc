#include "participant-sdk/cpp/session/leader_finder.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include <fmt/format.h>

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

}  // namespace

LeaderFinder::LeaderFinder(Runtime& runtime, ClusterOptions cluster, net::EventLoop& io_loop,
                           CurrentConnection& current, ConnectionErrors& errors)
    : runtime_(runtime),
      cluster_(std::move(cluster)),
      io_loop_(io_loop),
      current_(current),
      errors_(errors),
      random_(runtime.random_below(~std::uint64_t{0})),
      cluster_id_(cluster_.cluster_id) {}

std::shared_ptr<Connection> LeaderFinder::find(LeaderHints hints, const Announce& announce) {
  const Clock& clock = runtime_.clock();
  Instant warn_at = clock.now() + first_warning_delay;

  for (std::uint32_t round = 1; !current_.is_stopped(); ++round) {
    errors_.begin_round(round);
    reload_certificates();
    if (auto connection = try_members(std::exchange(hints, {}), round, announce)) {
      errors_.record_success();
      return connection;
    }

    if (clock.now() >= warn_at) {
      warn_at = clock.now() + warning_interval;
      errors_.warn_unless_logged();
    }
    back_off(round);
  }
  return nullptr;
}

std::shared_ptr<Connection> LeaderFinder::try_members(const LeaderHints& hints, std::uint32_t round,
                                                      const Announce& announce) {
  std::vector<std::string> candidates;
  if (!hints.presumed_leader.empty()) candidates.push_back(hints.presumed_leader);
  std::ranges::remove_copy(cluster_.endpoints, std::back_inserter(candidates), hints.unresponsive);
  if (!hints.unresponsive.empty()) candidates.push_back(hints.unresponsive);

  const std::size_t max_attempts = cluster_.endpoints.size() * 2 + 2;
  for (std::size_t i = 0; i < candidates.size() && i < max_attempts && !current_.is_stopped(); ++i) {
    const Attempt attempt = open_session(candidates[i], round, announce);
    if (attempt.connection) return attempt.connection;

    // Follow a redirect next, unless it is unconfirmed and that member was already tried in this round.
    const auto untried = candidates.begin() + static_cast<std::ptrdiff_t>(i + 1);
    const bool is_new = std::find(candidates.begin(), untried, attempt.redirect) == untried;
    if (attempt.is_redirect_confirmed || (!attempt.redirect.empty() && is_new)) {
      candidates.insert(untried, attempt.redirect);
    }
  }
  return nullptr;
}

LeaderFinder::Attempt LeaderFinder::open_session(const std::string& address, std::uint32_t round,
                                                 const Announce& announce) {
  const auto connection = connect(address, round);
  if (current_.is_stopped()) return {};

  const wire::OpenSessionRequest request = open_request(announce());
  const auto timeout = runtime_.options().call_timeout;

  const Instant sent_at = runtime_.clock().now();
  const auto opened = connection->client().open_session(request, timeout);
  const Instant now = runtime_.clock().now();
  if (opened) connection->opened = *opened;

  // Adopt the session only if the response is valid and timely. If this process was paused during the call,
  // the leader's clock reading is stale, and deadlines computed from it would already have passed.
  const bool is_late = now - sent_at > timeout;
  const auto clock_ms = opened ? static_cast<std::uint64_t>(opened->clock_ms) : 0;
  const bool is_valid = opened && XidGenerator::is_valid(to_session(*opened), clock_ms);
  const bool is_superseded = opened && superseded_.contains(opened->incarnation);
  if (is_valid && !is_late && !is_superseded) {
    adopt_session(*connection, now);
    return check_cluster(*connection) ? Attempt{.connection = connection} : Attempt{};
  }
  if (opened) connection->close_session();

  const wire::Error* const rejection = opened ? nullptr : opened.error().server_error();
  const std::string message =
      fmt::format("{}: {}", address, describe_open_error(opened, is_superseded, is_late));
  errors_.record_failure(message);
  if (is_denial(rejection)) errors_.record_denial(message, round);

  // A successor that the monitor has reached takes precedence over the member's hint.
  std::string successor = connection->monitor.successor();
  if (!successor.empty()) return {.redirect = std::move(successor), .is_redirect_confirmed = true};
  return {.redirect = rejection != nullptr ? rejection->leader : std::string()};
}

std::shared_ptr<Connection> LeaderFinder::connect(const std::string& address, std::uint32_t round) {
  const std::uint64_t seed = random_.next();
  const auto channel_to = [&credentials = runtime_.credentials(), seed, round](const std::string& member,
                                                                               std::uint32_t attempt) {
    return channel_options(credentials, member, seed, round + attempt);
  };

  LeaderMonitor::Options monitoring{address, cluster_.endpoints, cluster_id_, channel_to};
  return std::make_shared<Connection>(io_loop_, channel_to(address, 0), std::move(monitoring),
                                      runtime_.probe());
}

wire::OpenSessionRequest LeaderFinder::open_request(const Announcement& announcement) const {
  wire::OpenSessionRequest request;
  request.process = runtime_.options().process;
  if (known_epoch_) request.__set_known_epoch(*known_epoch_);
  if (cluster_.kind == SessionKind::agent) {
    request.__set_is_agent(true);
    request.__set_superseded_incarnations({superseded_.begin(), superseded_.end()});
  }

  for (const std::string& resource : announcement.resources) {
    request.resources.emplace_back().resource = resource;
  }
  request.steps = announcement.steps;
  request.sagas = announcement.sagas;
  return request;
}

void LeaderFinder::adopt_session(Connection& connection, Instant now) {
  const wire::OpenSessionResponse& opened = connection.opened;
  superseded_.insert(opened.superseded_incarnations.begin(), opened.superseded_incarnations.end());

  known_epoch_.emplace();
  known_epoch_->incarnation = opened.incarnation;
  known_epoch_->term = opened.term;
  known_epoch_->epoch = opened.epoch;

  const XidGenerator::Session session = to_session(opened);
  connection.xids.emplace(session, static_cast<std::uint64_t>(opened.clock_ms), now);
  connection.monitor.set_session(session.cluster_id, opened.term);
}

bool LeaderFinder::check_cluster(Connection& connection) {
  const auto found = static_cast<std::uint32_t>(connection.opened.cluster_id);
  const auto home_id = static_cast<std::uint32_t>(connection.opened.home_cluster_id);

  std::string message;
  if (cluster_id_ == 0) {
    if (cluster_.admit) message = cluster_.admit(found, home_id);
    if (message.empty()) cluster_id_ = found;
  }
  is_rejected_ = !message.empty();
  if (found == cluster_id_) return true;

  connection.close_session();
  if (message.empty()) {
    message = fmt::format(
        "{} belongs to cluster {}, but this client uses cluster {}: the endpoints are wrong, or the cluster "
        "has lost its data and was initialized again (`vow explain VOW-1018`)",
        connection.address, found, cluster_id_.load());
  }
  errors_.record_wrong_cluster(message);
  return false;
}

void LeaderFinder::reload_certificates() {
  const auto& tls = runtime_.credentials().tls;
  if (!tls) return;

  const auto reloaded = tls->reload();
  if (!reloaded) runtime_.log(log_level::warning, "cannot reload the TLS certificates: " + reloaded.error());
}

// Idle processes back off exponentially, so that thousands of them do not disturb the election.
void LeaderFinder::back_off(std::uint32_t round) {
  const Instant now = runtime_.clock().now();
  const Instant until = now + std::chrono::milliseconds(backoff_ms(discovery_backoff, round, random_));
  if (round > max_urgent_rounds) {
    current_.sleep_until(until);
    return;
  }

  current_.sleep_until(std::min<Instant>(until, now + urgent_discovery_backoff));
  current_.sleep_while_unneeded(until);
}

}  // namespace vow::sdk
