// The state that client::run() carries from one attempt to the next.
#pragma once

#include <compare>
#include <optional>
#include <set>
#include <string>
#include <tuple>

#include "common/rpc/client.h"
#include "participant-sdk/cpp/support/trace_span.h"

#include "vow/row.h"

namespace vow::sdk {

// A row on which an earlier attempt had a version conflict.
struct ConflictRow {
  std::string resource;
  std::string table;
  row_key key;
  row_request::kind lock;  // the lock mode that the attempt needed
  auto operator<=>(const ConflictRow&) const = default;
};

struct RetryState {
  std::uint64_t start_time_ms = 0;  // start of the first attempt, or 0
  std::string first_xid{};          // of the first attempt that had a coordinator, or empty
  // Rows with conflicts. The next attempt locks them as soon as it enlists their database, so it queues
  // instead of conflicting again.
  std::set<ConflictRow> conflicts;
  // Rows that action callbacks accessed. They are never locked in advance, because the callbacks' own local
  // transactions would block.
  std::set<std::tuple<std::string, std::string, row_key>> action_rows;
  // The winner of the deadlock that aborted the last attempt, or empty.
  std::string deadlock_winner;
  std::string home_feature;  // for which an attempt on another cluster needed the home, or empty
  std::optional<std::uint32_t> saga_cluster{};  // set for a saga step, which commits with its saga's record
  std::optional<wire::SagaStepResult> saga_step{};  // set by each attempt of a saga step before it commits
  TraceSpan span{};                                 // covers all attempts
};

}  // namespace vow::sdk
