// What is replicated of named locks.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "coordinator/common/base/ids.h"
#include "coordinator/common/types/xid.h"

namespace vow::locks {

// A process holds its locks under a lease. No id is given twice, so a lease that has ended never comes back.
using LeaseId = Number<struct LeaseKind>;

// One request for one lock. The process numbers those of a lease from 1 on.
struct Request {
  LeaseId lease;
  std::uint64_t number = 0;

  auto operator<=>(const Request&) const = default;
};

struct OpenLease {
  std::uint64_t stamp_ms = 0;
  std::uint32_t ttl_ms = 0;  // it ends after so long without a renewal
  std::string process;       // for people
  bool operator==(const OpenLease&) const = default;
};

struct EndLease {
  LeaseId lease;
  // The term of the leader that found it expired; a later leader may have renewed it. 0: its process has closed it.
  Term expired_in;
  bool operator==(const EndLease&) const = default;
};

struct Acquire {
  std::uint64_t stamp_ms = 0;
  Request request;
  std::string name;
  bool shared = false;
  bool queues = true;  // false: it is granted at once or not at all
  // Requests of the same lease whose locks the caller keeps while it waits for this one.
  std::vector<std::uint64_t> holding{};
  // Once it is granted, the lock belongs to this transaction and no longer to the lease.
  std::optional<txn::Xid> transaction{};
  std::string owner{};  // for people
  std::string note{};   // likewise
  bool operator==(const Acquire&) const = default;
};

// Releases a lock, or withdraws the request if it waits. It may arrive before the request does.
struct Release {
  Request request;
  bool by_leader = false;  // nobody else can release what a transaction holds
  bool operator==(const Release&) const = default;
};

// An operator takes a lock from those who hold it under this token. They keep it until they can know that.
struct Revoke {
  std::string name;
  std::uint64_t token = 0;
  std::string reason;  // who and why
  bool operator==(const Revoke&) const = default;
};

using Record = std::variant<OpenLease, EndLease, Acquire, Release, Revoke>;

}  // namespace vow::locks
