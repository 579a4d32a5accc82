#include "coordinator/api/http/allowed_hosts.h"

#include <utility>

#include <Poco/String.h>
#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/net/socket.h"

namespace vow::http {
namespace {

std::string to_lower(std::string_view text) { return Poco::toLower(std::string(text)); }

// Returns the lowercase host of `host[:port]`, without brackets or a final dot.
std::string host_of(std::string_view authority) {
  std::string_view host = authority.starts_with('[') ? authority.substr(1, authority.find(']') - 1)
                                                     : authority.substr(0, authority.find(':'));
  if (host.ends_with('.')) host.remove_suffix(1);
  return to_lower(host);
}

services::Error not_allowed(
    std::string_view cause, std::string_view value,
    std::string_view remedy =
        "add its host to http.allowed_hosts if it is a name of this node or of a proxy") {
  return {services::Code::forbidden,
          fmt::format("{} {} is not allowed; {}", cause, vow::quoted(value), remedy),
          {}};
}

}  // namespace

AllowedHosts::AllowedHosts(std::string_view configured) {
  for (const std::string_view entry : split_at(configured, ',')) {
    if (trim_blanks(entry).empty()) continue;
    configured_.insert(to_lower(trim_blanks(entry)));
    configured_hosts_.insert(host_of(trim_blanks(entry)));
  }
}

void AllowedHosts::set_node_addresses(const std::vector<std::string>& addresses) {
  std::set<std::string> hosts;
  for (const std::string& address : addresses)
    if (!address.empty()) hosts.insert(host_of(address));

  const std::lock_guard lock(mutex_);
  node_hosts_ = std::move(hosts);
}

bool AllowedHosts::is_known(const std::string& host) const {
  if (net::is_ip_address(host) || host == "localhost" || configured_hosts_.contains(host)) return true;
  const std::lock_guard lock(mutex_);
  return node_hosts_.contains(host);
}

std::optional<services::Error> AllowedHosts::check(const Request& request, bool requires_https) const {
  // Browsers always send Host, and send Origin with every write.
  const std::string_view host = request.header("host");
  if (!host.empty() && !is_known(host_of(host))) return not_allowed("the Host header", host);

  const std::string origin = to_lower(request.header("origin"));
  if (origin.empty() || request.method == "GET" || request.method == "HEAD") return std::nullopt;
  if (requires_https && origin.starts_with("http://"))
    return not_allowed("a write from", origin, "open the page with https://");

  // The page must come from this node, or from a configured proxy.
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!origin.starts_with(scheme)) continue;
    const std::string authority = origin.substr(scheme.size());
    if (authority == to_lower(host) || configured_.contains(authority)) return std::nullopt;
  }
  return not_allowed("a cross-origin write from", origin);
}

}  // namespace vow::http
