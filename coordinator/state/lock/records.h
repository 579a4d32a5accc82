// The replicated commands of named locks.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "common/base/ids.h"
#include "common/types/xid.h"

namespace vow::locks {

// A process holds its locks under a lease. Ids are never reused, so a lease that has ended cannot return.
using LeaseId = Number<struct LeaseKind>;

// Identifies a lock request. A process numbers the requests of each lease from 1.
struct Request {
  LeaseId lease_id;
  std::uint64_t request_id = 0;

  auto operator<=>(const Request&) const = default;
};

struct OpenLease {
  std::uint64_t timestamp_ms = 0;
  std::uint32_t ttl_ms = 0;  // the lease expires after this time without a renewal
  std::string process;       // for display
  std::string principal{};   // the owner; empty if authentication is disabled
  bool operator==(const OpenLease&) const = default;
};

struct EndLease {
  LeaseId lease_id;
  // The term in which the lease expired; a later leader may have renewed it. 0 if the holder closed it.
  Term expired_term;
  bool operator==(const EndLease&) const = default;
};

struct AcquireLock {
  std::uint64_t timestamp_ms = 0;
  Request request;
  std::string name;
  bool shared = false;
  bool wait = true;  // if false, the request fails unless it can be granted immediately
  // The requests of the same lease whose locks the caller holds while it waits.
  std::vector<std::uint64_t> held_request_ids{};
  // The transaction that owns the lock, in place of the lease, once it is granted.
  std::optional<txn::Xid> xid{};
  std::string owner{};  // for display
  std::string note{};   // for display
  bool operator==(const AcquireLock&) const = default;
};

// Releases a lock or cancels a waiting request. It may arrive before the request.
struct ReleaseLock {
  Request request;
  bool by_leader = false;  // only the leader may release a lock that a transaction owns
  bool operator==(const ReleaseLock&) const = default;
};

// Revokes a lock from the holders of this token. They keep it until they must have learned of the revocation.
struct RevokeLock {
  std::string name;
  std::uint64_t token = 0;
  std::string reason;  // includes the operator's name
  bool operator==(const RevokeLock&) const = default;
};

using Record = std::variant<OpenLease, EndLease, AcquireLock, ReleaseLock, RevokeLock>;

}  // namespace vow::locks
