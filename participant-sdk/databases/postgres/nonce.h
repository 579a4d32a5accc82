// The nonce of a prepared branch says where it was prepared, and as which transaction of the server:
//
//   8 bits    the tag of the database (identity::tag()), which changes at a failover
//   32 bits   the low half of the transaction's number
//
// A name that the server does not find may have been committed, rolled back by hand, or lost in a failover. The nonce lets
// any process tell these apart, also one that began later, and nothing has to be written for that. A number is unique among
// preparations that have reached the disk. After a crash, that of one which has not may be given out again: see begin.h.
#pragma once

#include <cstdint>
#include <string>

#include <fmt/format.h>

#include "participant-sdk/databases/postgres/session.h"

#include "vow/branch.h"

namespace vow::postgres {

[[nodiscard]] inline std::uint64_t nonce_of(const identity& at, std::int64_t number) {
  return at.tag() << 32 | static_cast<std::uint32_t>(number);
}

[[nodiscard]] inline bool was_prepared_at(const identity& at, const preparation& which) {
  return which.nonce >> 32 == at.tag();
}

// An SQL expression: 'committed', 'aborted', 'in progress', or NULL if the server does not know. Of all numbers with the same
// low half, it takes the one that is nearest to those in use now.
[[nodiscard]] inline std::string status_sql(const preparation& which) {
  return fmt::format(
      "(select case when number between 1 and next - 1 then txid_status(number) end from "
      "txid_snapshot_xmax(txid_current_snapshot()) as next, "
      "lateral (select next + (({} - next + 2147483648) & 4294967295) - 2147483648 as number) as whole)",
      static_cast<std::uint32_t>(which.nonce));
}

}  // namespace vow::postgres
