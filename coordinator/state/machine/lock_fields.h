// How the values of named locks are written, in commands and in snapshots.
#pragma once

#include "coordinator/state/lock/lock_table.h"
#include "coordinator/state/machine/fields.h"

namespace vow::machine {

inline void put(ByteWriter& out, const locks::Request& request) {
  out.u64(request.lease.value());
  out.u64(request.number);
}

inline locks::Request get_request(ByteReader& in) { return {locks::LeaseId(in.u64()), in.u64()}; }

inline void put(ByteWriter& out, const locks::Acquire& acquire) {
  out.u64(acquire.stamp_ms);
  put(out, acquire.request);
  out.bytes(acquire.name);
  out.u8(acquire.shared ? 1 : 0);
  out.u8(acquire.queues ? 1 : 0);
  out.u32(static_cast<std::uint32_t>(acquire.holding.size()));
  for (const std::uint64_t each : acquire.holding) out.u64(each);
  out.u8(acquire.transaction ? 1 : 0);
  if (acquire.transaction) put(out, *acquire.transaction);
  out.bytes(acquire.owner);
  out.bytes(acquire.note);
}

inline locks::Acquire get_acquire(ByteReader& in, bool& ok) {
  locks::Acquire acquire{in.u64(), get_request(in), std::string(in.bytes()), in.u8() == 1, in.u8() == 1};
  acquire.holding.resize(get_count(in, ok));
  for (std::uint64_t& each : acquire.holding) each = in.u64();
  if (in.u8() == 1) acquire.transaction = get_xid(in);
  acquire.owner = in.bytes();
  acquire.note = in.bytes();
  return acquire;
}

inline void put(ByteWriter& out, const locks::Entry& entry) {
  put(out, static_cast<const locks::Acquire&>(entry));
  out.u64(entry.place);
  out.u64(entry.token);
  out.bytes(entry.revoked);
}

inline locks::Entry get_lock_entry(ByteReader& in, bool& ok) {
  return {get_acquire(in, ok), in.u64(), in.u64(), std::string(in.bytes())};
}

inline void put(ByteWriter& out, const locks::Lease& lease) {
  out.u64(lease.id.value());
  out.u32(lease.ttl_ms);
  out.bytes(lease.process);
  out.u32(static_cast<std::uint32_t>(lease.used.ranges.size()));
  for (const auto& [first, last] : lease.used.ranges) {
    out.u64(first);
    out.u64(last);
  }
}

inline locks::Lease get_lease(ByteReader& in, bool& ok) {
  locks::Lease lease{locks::LeaseId(in.u64()), in.u32(), std::string(in.bytes())};
  lease.used.ranges.resize(get_count(in, ok));
  for (auto& range : lease.used.ranges) range = {in.u64(), in.u64()};
  return lease;
}

}  // namespace vow::machine
