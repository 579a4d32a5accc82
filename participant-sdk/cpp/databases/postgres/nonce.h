// The nonce of a prepared branch encodes the database and the server transaction that prepared it:
//
//    8 bits    the database's tag (Identity::tag()), which changes on failover
//    32 bits   the low half of the transaction ID
//
// A prepared transaction that the server cannot find may have been committed, rolled back manually, or lost
// in a failover. The nonce lets any process distinguish these cases without extra writes. Transaction IDs are
// unique among durable preparations, but the ID of one that never reached the disk may be reused after a
// crash; see xa_branch.h.
#pragma once

#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "participant-sdk/cpp/databases/postgres/session.h"

#include "vow/branch.h"

namespace vow::postgres {

[[nodiscard]] inline std::uint64_t make_nonce(const Identity& origin, std::int64_t txid) {
  return origin.tag() << 32 | static_cast<std::uint32_t>(txid);
}

[[nodiscard]] inline bool was_prepared_at(const Identity& origin, const preparation& id) {
  return id.nonce >> 32 == origin.tag();
}

// Returns an SQL expression that yields 'committed', 'aborted', 'in progress', or NULL if the status is
// unknown. It expands the low 32 bits to the transaction ID nearest to the current one.
[[nodiscard]] inline std::string status_sql(const preparation& id) {
  return fmt::format(
      "(select case when number between 1 and next - 1 then txid_status(number) end from "
      "txid_snapshot_xmax(txid_current_snapshot()) as next, "
      "lateral (select next + (({} - next + 2147483648) & 4294967295) - 2147483648 as number) as whole)",
      static_cast<std::uint32_t>(id.nonce));
}

}  // namespace vow::postgres
