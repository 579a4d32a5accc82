// Lets the instances of a service find the one that has a shared branch (docs/internals/participant-calls.md).
//
// A response names this process in a *holder*, which the caller sends back with its later requests. Another instance that
// gets such a request forwards it. A caller could thus make the service send requests to any address, so a holder is signed
// with a key from the resource's database, which only the service's instances can read.
//
//    holder = <process>:<signature>:<url>
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "participant-sdk/cpp/branch/resource_registry.h"
#include "participant-sdk/cpp/propagation/uses.h"

namespace vow::sdk {

// Thread-safe. The functions may query the database, and log their failures instead of throwing.
class Holders {
 public:
  Holders(Runtime& runtime, ResourceRegistry& resources);

  // Returns the holder for a shared branch of this process, or an empty string if other instances cannot reach it.
  [[nodiscard]] std::string describe(const std::string& xid, const std::string& resource,
                                     const arrival& here);

  struct Found {
    std::string resource;
    std::string url;
  };
  // Returns the other instance that has one of the shared branches in `uses`, if a request may be forwarded to it.
  [[nodiscard]] std::optional<Found> find(const std::string& xid, const Uses& uses, const arrival& here);

 private:
  struct Key {
    std::string secret{};
    Instant read_at{};
  };

  [[nodiscard]] const std::string& own_url(const arrival& here) const {
    return instance_url_.empty() ? here.url : instance_url_;
  }
  // Returns the holder of any process, or an empty string without a key.
  [[nodiscard]] std::string sign(const std::string& xid, const std::string& resource, const arrival& here,
                                 std::string_view process, std::string_view url);
  // Returns an empty string if the resource has no key, or it has never been readable.
  [[nodiscard]] std::string secret_of(const std::string& resource);

  Runtime& runtime_;
  ResourceRegistry& resources_;
  const std::string process_;       // random; a forked child has a client, and thus an ID, of its own
  const std::string instance_url_;  // VOW_INSTANCE_URL
  const std::string service_;       // VOW_SERVICE

  std::mutex mutex_;
  std::map<std::string, Key> keys_;  // by resource; guarded by mutex_
};

}  // namespace vow::sdk
