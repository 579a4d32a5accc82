#include "coordinator/api/seata/metadata.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/endpoint.h"
#include "common/base/fair_share.h"
#include "common/base/strings.h"
#include "common/json/text.h"

namespace vow::seata {
namespace {

// Clients give up after 30 s.
constexpr std::chrono::milliseconds watch_timeout{25'000};

// Returns an empty string unless the address is valid, and safe in JSON without escaping.
std::string endpoint_json(const std::string& address) {
  const auto endpoint = http::is_plain_address(address) ? parse_endpoint(address) : std::nullopt;
  return endpoint ? fmt::format(R"({{"host":"{}","port":{}}})", endpoint->host, endpoint->port) : "";
}

// The cluster is one group, which has whichever name the client uses.
std::string requested_group(const http::Target& target) {
  const auto is_plain = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '-' || c == '_' || c == '.';
  };
  for (const auto& [name, value] : target.query) {
    if (name != "group" || value.empty() || value.size() > 128) continue;
    if (std::ranges::all_of(value, is_plain)) return value;
  }
  return "default";
}

}  // namespace

void Metadata::publish(Topology topology) {
  const std::lock_guard lock(mutex_);
  topology_ = std::move(topology);
  std::erase_if(watches_, [this](const auto& entry) {
    const bool is_due = entry.second.term < topology_.term;
    if (is_due) entry.second.done();
    return is_due;
  });
}

http::RouteResult Metadata::dispatch(const http::Request& request, const http::Target& target,
                                     std::function<void()> done) {
  const std::string route = fmt::format("{} /{}", request.method, fmt::join(target.segments, "/"));
  if (route == "POST /api/v1/auth/login") return log_in(request);
  if (options_.access_keys && !options_.access_keys->accepts_token(request.header("authorization"))) {
    return reject(request, "no valid token");
  }

  const std::lock_guard lock(mutex_);
  if (route == "GET /metadata/v1/cluster") return cluster(target);
  if (route == "POST /metadata/v1/watch") return watch(request, std::move(done));
  return http::plain(404, "this port serves only the raft registry; set registry.type=raft in the client\n");
}

// A client that is configured with a user name logs in even if the port is open.
http::Response Metadata::log_in(const http::Request& request) const {
  const auto body = json::Text::parse(request.body);
  const auto member = [&](std::string_view key) {
    const std::optional<json::Text> value = body ? body->find(key) : std::nullopt;
    return value ? value->to_string() : std::string();
  };

  const std::optional<std::string> token =
      options_.access_keys ? options_.access_keys->log_in(member("username"), member("password"))
                           : std::optional<std::string>("vow");
  if (!token) return reject(request, "the user is unknown, or its password is wrong");
  return {.body = fmt::format(R"({{"code":"200","data":"{}"}})", *token)};
}

http::Response Metadata::reject(const http::Request& request, const char* cause) const {
  const services::Error error{
      services::Code::unauthenticated,
      fmt::format("{}; set registry.raft.username and registry.raft.password in the client", cause),
      {}};
  options_.audit->record_rejection({.address = request.peer.address}, {.call = "seata_metadata"}, error);
  return http::plain(401, error.message + "\n");
}

http::Response Metadata::cluster(const http::Target& target) const {
  std::map<NodeId, std::string> addresses;
  for (const auto& [node, member] : topology_.members) {
    const std::string control = endpoint_json(member.seata_metadata);
    const std::string transaction = endpoint_json(member.seata);
    if (!control.empty() && !transaction.empty()) {
      addresses[node] = fmt::format(R"("control":{},"transaction":{})", control, transaction);
    }
  }

  // Clients need a leader, and this node forwards their requests to the actual one.
  const NodeId leader = addresses.contains(topology_.leader) ? topology_.leader : topology_.self;
  const std::string group = requested_group(target);
  std::vector<std::string> nodes;
  for (const auto& [node, fields] : addresses) {
    nodes.push_back(fmt::format(R"({{"group":"{}","role":"{}",{}}})", group,
                                node == leader ? "LEADER" : "FOLLOWER", fields));
  }

  return {.body = fmt::format(R"({{"storeMode":"raft","term":{},"nodes":[{}]}})", topology_.term.value(),
                              fmt::join(nodes, ","))};
}

http::RouteResult Metadata::watch(const http::Request& request, std::function<void()> done) {
  // The form maps each group to the term that the client knows.
  std::optional<Term> known;
  for (const std::string_view field : split_at(request.body, '&')) {
    if (field.ends_with("=-1")) return http::plain(200, "");  // the client knows no term
    const auto term = parse_number(field.substr(field.find('=') + 1));
    if (term && !field.starts_with("timeout=")) known = std::min(known.value_or(Term(*term)), Term(*term));
  }
  if (!known) return http::plain(400, "expected a form such as default=7\n");
  if (*known < topology_.term) return http::plain(200, "");

  // The server never evicts a connection that waits.
  std::string host = request.peer.address.substr(0, request.peer.address.rfind(':'));
  const auto own =
      std::ranges::count_if(watches_, [&](const auto& entry) { return entry.second.host == host; });
  if (!is_within_share(static_cast<std::size_t>(own), watches_.size(), options_.metadata->max_connections)) {
    return http::plain(429, "this host has reached its quota of watches (seata.max_connections)\n");
  }

  ++last_watch_;
  watches_[last_watch_] = {*known, std::move(done), std::move(host)};
  const auto on_abort = [this, id = last_watch_](http::AbortReason) {
    const std::lock_guard lock(mutex_);
    watches_.erase(id);
    return http::plain(304, "");
  };
  return http::DeferredResponse{
      .timeout = watch_timeout, .on_complete = [] { return http::plain(200, ""); }, .on_abort = on_abort};
}

}  // namespace vow::seata
