#include "cli/client/addresses.h"

#include "common/net/socket.h"

namespace vow::cli {

Result<Endpoint, std::string> parse_advertised(const std::string& advertised,
                                               const std::string& contacted_host) {
  const auto is_local = [](const std::string& host) {
    return host == "localhost" || host == "0.0.0.0" || (net::is_ip_address(host) && net::is_loopback(host));
  };

  const auto address = parse_endpoint(advertised);
  if (!address) return Failure{std::string("the node has not advertised its addresses yet")};
  if (address->is_wildcard()) return Endpoint{contacted_host, address->port};

  // A loopback address is usable only if the node runs on this machine.
  if (!is_local(address->host) || is_local(contacted_host) || net::is_loopback(contacted_host)) {
    return *address;
  }
  return Failure{
      "the node advertises the loopback address " + advertised +
      "; run the command on its machine, or set its listen and advertise addresses to reachable ones"};
}

}  // namespace vow::cli
