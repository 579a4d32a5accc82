#include "coordinator/cli/client/addresses.h"

#include <algorithm>
#include <array>
#include <memory>

#include <Poco/Net/IPAddress.h>
#include <netdb.h>

namespace vow::cli {

std::vector<std::string> addresses_of(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return {};
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, ::freeaddrinfo);
  std::vector<std::string> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      addresses.emplace_back(text.data());
  }
  return addresses;
}

Result<Endpoint, std::string> parse_advertised(const std::string& advertised,
                                               const std::string& contacted_host) {
  const auto is_local = [](const std::string& host) {
    Poco::Net::IPAddress ip;
    return host == "localhost" || host == "0.0.0.0" ||
           (Poco::Net::IPAddress::tryParse(host, ip) && ip.isLoopback());
  };
  const auto address = parse_endpoint(advertised);
  if (!address) return Failure{std::string("the node has not advertised its addresses yet")};
  if (address->is_wildcard()) return Endpoint{contacted_host, address->port};
  if (!is_local(address->host) || std::ranges::any_of(addresses_of(contacted_host), is_local))
    return *address;
  return Failure{
      "the node advertises the loopback address " + advertised +
      "; run the command on its machine, or set its listen and advertise addresses to reachable ones"};
}

}  // namespace vow::cli
