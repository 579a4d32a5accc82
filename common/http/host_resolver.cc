#include "common/http/host_resolver.h"

#include <chrono>
#include <map>
#include <mutex>
#include <thread>

#include <netdb.h>

namespace vow::http {
namespace {

constexpr std::chrono::seconds lookup_retry_interval{1};
// Addresses stay in use while they are being refreshed, but not for long, because they may pass to another
// host.
constexpr std::chrono::seconds address_refresh_interval{10};
constexpr std::chrono::seconds address_lifetime{60};

std::string format_addresses(const std::vector<net::SocketAddress>& addresses) {
  std::string list;
  for (const net::SocketAddress& address : addresses) {
    char text[NI_MAXHOST] = {};
    ::getnameinfo(reinterpret_cast<const sockaddr*>(&address.storage), address.size, text, sizeof text,
                  nullptr, 0, NI_NUMERICHOST);

    std::string numeric(text);
    numeric = numeric.substr(0, numeric.find('%'));  // libcurl rejects a zone
    if (!list.empty()) list += ',';
    list += address.storage.ss_family == AF_INET6 ? '[' + numeric + ']' : numeric;
  }
  return list;
}

}  // namespace

struct HostResolver::State {
  using TimePoint = std::chrono::steady_clock::time_point;
  struct Entry {
    std::string addresses;
    std::string error;  // of the last lookup
    TimePoint expiry;   // of `addresses`
    TimePoint next_lookup;
    bool is_running = false;
  };

  void refresh(const std::string& host) {
    const net::ResolveResult found = lookup({host, 0});
    const TimePoint now = std::chrono::steady_clock::now();

    const std::lock_guard lock(mutex);
    Entry& entry = entries[host];
    entry.is_running = false;
    entry.error = found ? std::string() : found.error();
    entry.next_lookup = now + (found ? address_refresh_interval : lookup_retry_interval);

    // After a failure, the previous addresses stay in use until they expire.
    if (!found) return;
    entry.addresses = format_addresses(*found);
    entry.expiry = now + address_lifetime;
  }

  Lookup lookup;
  std::mutex mutex;  // guards `entries`
  std::map<std::string, Entry> entries;
};

HostResolver::HostResolver(Lookup lookup) : state_(std::make_shared<State>()) {
  state_->lookup = std::move(lookup);
}

std::optional<HostResolver::Addresses> HostResolver::find(const std::string& host) {
  const State::TimePoint now = std::chrono::steady_clock::now();
  const std::lock_guard lock(state_->mutex);

  State::Entry& entry = state_->entries[host];
  if (!entry.is_running && now >= entry.next_lookup) {
    entry.is_running = true;
    std::thread([state = state_, host] { state->refresh(host); }).detach();
  }

  if (now < entry.expiry) return Addresses(entry.addresses);
  if (entry.is_running) return std::nullopt;
  return Addresses(Failure{entry.error});
}

}  // namespace vow::http
