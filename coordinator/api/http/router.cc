#include "coordinator/api/http/router.h"

#include <algorithm>
#include <set>

#include <fmt/ranges.h>
#include <strings.h>

#include "common/base/strings.h"
#include "coordinator/api/calls/openapi.h"

namespace vow::http {
namespace {

using Code = services::Error::Code;

struct Route {
  std::string_view verb;
  std::string_view pattern;  // "/v1/transactions/{xid}/votes"
  RouteResult (*handler)(const RouteContext&) = nullptr;
  const api::Entry* call = nullptr;
  std::optional<access::Roles> roles{};  // as in api::Method; absent if the route is public

  // Returns the name of the route in errors and in the audit log.
  [[nodiscard]] std::string_view action() const { return call ? call->method.name : pattern; }
};

RouteResult openapi(const RouteContext&) { return Response{.body = std::string(api::openapi)}; }

std::vector<Route> all_routes() {
  std::vector<Route> routes{{"GET", "/", console_page},
                            {"GET", "/console/{file}", console_file},
                            {"POST", "/console/login", console_login, nullptr, bit(access::Role::viewer)},
                            {"POST", "/console/logout", console_logout},
                            {"GET", "/livez", livez},
                            {"GET", "/readyz", readyz},
                            {"GET", "/v1/openapi.json", openapi},
                            {"GET", "/metrics", metrics, nullptr, bit(access::Role::viewer)}};

  for (const auto& [name, call] : api::all_calls()) {
    if (call.method.verb.empty()) continue;
    const auto roles = call.method.is_public ? std::nullopt : std::optional(call.method.roles);
    routes.push_back({call.method.verb, call.method.path, execute_call, &call, roles});
    if (std::ranges::any_of(call.method.request_fields, &api::Field::is_post_only))
      routes.push_back({"POST", call.method.path, execute_call, &call, roles});
  }
  return routes;
}

// Returns the path parameters, or nullopt if the path does not match.
std::optional<Parameters> match(std::string_view pattern, const std::vector<std::string>& segments) {
  Parameters captured;
  for (const std::string& segment : segments) {
    if (pattern.empty()) return std::nullopt;
    const std::string_view part = pattern.substr(1, pattern.find('/', 1) - 1);
    pattern.remove_prefix(1 + part.size());

    if (part.starts_with('{'))
      captured.emplace_back(part.substr(1, part.size() - 2), segment);
    else if (part != segment)
      return std::nullopt;
  }
  return pattern.empty() ? std::optional(std::move(captured)) : std::nullopt;
}

// Returns the token in the console's cookie. A browser also adds cookies to the requests of other pages, so
// the cookie counts for a write only together with an Origin header, which AllowedHosts checks.
std::optional<std::string_view> cookie_token(const Request& request) {
  if (request.method != "GET" && request.method != "HEAD" && request.header("origin").empty())
    return std::nullopt;

  for (const std::string_view cookie : split_at(request.header("cookie"), ';')) {
    const std::size_t equals = cookie.find('=');
    if (equals != std::string_view::npos && trim_blanks(cookie.substr(0, equals)) == token_cookie)
      return cookie.substr(equals + 1);
  }
  return std::nullopt;
}

Response no_route_response(const Request& request, const std::set<std::string_view>& allowed) {
  const std::string path = request.target.substr(0, request.target.find('?'));
  if (allowed.empty()) {
    return error_response(Code::not_found,
                          fmt::format("unknown path {}; see /v1/openapi.json", quoted(path)));
  }

  const std::string verbs = fmt::format("{}", fmt::join(allowed, ", "));
  Response response = error_response(
      Code::invalid,
      fmt::format("{} does not support {}; allowed methods: {}", quoted(path), quoted(request.method), verbs),
      405);
  response.headers.emplace_back("Allow", verbs);
  return response;
}

std::optional<services::Error> check_host_and_origin(const Options& options, const Request& request,
                                                     const Target& target) {
  // Load balancers probe with any Host, and the probes reveal only the node's health.
  const bool is_probe = target.segments == std::vector<std::string>{"livez"} ||
                        target.segments == std::vector<std::string>{"readyz"};
  if (is_probe) return std::nullopt;
  return options.allowed_hosts->check(request, /*requires_https=*/options.authenticator != nullptr);
}

// Returns an error unless the caller may use the route.
std::optional<services::Error> check_route_role(const Options& options, const Route& route,
                                                api::Identity& identity) {
  // Waiting does not help a caller of a node that has no cluster, and therefore no grants.
  const bool precedes_grants = route.action() == init_call && options.startup_state();
  if (precedes_grants) identity.is_stale = false;
  if (!route.roles) return std::nullopt;

  auto error = identity.check(*route.roles, route.action());
  if (error && precedes_grants) {
    error->message =
        "until this node has joined a cluster, it accepts only a client certificate named in auth.admins";
  }
  return error;
}

Response audited_rejection(const Options& options, const Request& request, const api::Identity& identity,
                           std::string_view action, const services::Error& error) {
  const std::string path = request.target.substr(0, request.target.find('?'));
  options.audit->record_rejection(*identity.caller, {action, path}, error);
  Response response = error_response(error.code, error.message);

  // Tell rejected credentials from missing ones (RFC 6750, section 3.1). The console relies on this.
  const bool has_credentials = !request.header("authorization").empty() || cookie_token(request) ||
                               !request.peer.certificate_name.empty();
  for (auto& [header, value] : response.headers) {
    if (has_credentials && header == "WWW-Authenticate") value += R"( error="invalid_token")";
  }
  return response;
}

}  // namespace

api::Identity Router::identify(const Request& request) const {
  const api::Authenticator* const authenticator = options_.authenticator.get();
  if (authenticator == nullptr) return api::Identity::anonymous(request.peer);

  // A member that forwards a call states the identity of its client.
  const std::string_view principal = request.header("vow-principal");
  if (!principal.empty()) {
    return authenticator->accept_forwarded(request.peer,
                                           {.principal = std::string(principal),
                                            .token_id = std::string(request.header("vow-token-id")),
                                            .address = std::string(request.header("vow-client-address"))});
  }

  const std::string_view credentials = request.header("authorization");
  if (credentials.empty()) return authenticator->authenticate(request.peer, cookie_token(request));

  // Another scheme counts as an invalid token.
  constexpr std::string_view scheme = "bearer ";
  const bool is_bearer = credentials.size() > scheme.size() &&
                         ::strncasecmp(credentials.data(), scheme.data(), scheme.size()) == 0;
  const std::string_view token = is_bearer ? trim_blanks(credentials.substr(scheme.size())) : "";
  return authenticator->authenticate(request.peer, token);
}

RouteResult Router::dispatch(const Request& request, api::Identity identity, std::function<void()> done,
                             RouteLabels& labels) {
  auto target = parse_target(request.target);
  if (!target.ok()) return error_response(Code::invalid, target.error());
  if (options_.routes != nullptr) return options_.routes->dispatch(request, *target, std::move(done));

  if (const auto error = check_host_and_origin(options_, request, *target))
    return audited_rejection(options_, request, identity, "http_request", *error);

  static const std::vector<Route> routes = all_routes();
  std::set<std::string_view> allowed;
  for (const Route& route : routes) {
    auto parameters = match(route.pattern, target->segments);
    if (!parameters) continue;
    allowed.insert(route.verb);
    // HEAD is served by the GET handler.
    if (route.verb != (request.method == "HEAD" ? "GET" : request.method)) continue;

    labels = {route.verb, route.pattern};
    if (const auto error = check_route_role(options_, route, identity))
      return audited_rejection(options_, request, identity, route.action(), *error);

    parameters->insert(parameters->end(), target->query.begin(), target->query.end());
    try {
      return route.handler({options_, loop_, request, std::move(identity), route.call, *std::move(parameters),
                            std::move(done), [this] { return metrics_.text(counts_); },
                            counts_.in_progress - 1, expensive_calls_});
    } catch (const std::exception& error) {
      return error_response(Code::unknown, fmt::format("internal error, please report it: {} at {} {}",
                                                       error.what(), labels.verb, labels.pattern));
    }
  }

  return no_route_response(request, allowed);
}

}  // namespace vow::http
