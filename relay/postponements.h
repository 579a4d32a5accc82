// Decides which topics and keys of one sink a poll leaves out, and when they are retried (docs/internals/relay.md). It
// performs no I/O and reads no clock.
//
// A postponement covers all rows of its key or topic, so it can delay messages but never reorder them. The
// relay retries it by admitting its rows to a poll again. A key or topic is *blocked* while its postponement
// has an error.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "participant-sdk/cpp/support/clock.h"
#include "relay/outbox/outbox.h"

namespace vow::sdk {

// What has happened to a row of the current batch.
enum class RowState : std::uint8_t {
  pending,   // nothing yet
  waiting,   // another branch of its transaction has not committed
  deferred,  // the sink needs it again
  delivered,
  rejected,  // by the sink, or as invalid
  topic_rejected,
};

struct BatchRow {
  sql::OutboxRow row;
  RowState state = RowState::pending;
  std::string reason{};  // for `waiting` and for rejections
};

// The result of one poll, in the order of seq.
using RelayBatch = std::vector<BatchRow>;

// Returns the rows in `state` whose predecessors with the same topic and key are all in that state too.
[[nodiscard]] std::vector<BatchRow*> leading_rows(RelayBatch& batch, RowState state);

// Returns the delay after a number of consecutive failures.
[[nodiscard]] std::chrono::milliseconds relay_backoff(std::uint32_t failures);

// Not thread-safe.
class Postponements {
 public:
  // Each postponement lengthens the poll's statement. Beyond these limits, a key's topic is postponed.
  static constexpr std::size_t max_rejected_keys = 1'000;
  static constexpr std::size_t max_waiting_keys = 10'000;
  // Beyond these limits, nothing is postponed, and the rows stay at the head of each batch.
  static constexpr std::size_t max_deferred_keys = 1'000;
  static constexpr std::size_t max_topics = 1'000;
  // The time after which a wait for a transaction becomes an error.
  static constexpr std::chrono::seconds stuck_after{10};

  // Returns what the next poll must leave out.
  [[nodiscard]] sql::Exclusions begin_batch(Instant now);
  // Records the results for the rows of that poll. `is_full` means that it may have had more rows. Returns
  // true if the next poll should follow immediately.
  bool end_batch(const RelayBatch& batch, bool is_full, Instant now);
  // Ends the postponements with an error whose rows are not among `existing`.
  void release_dropped(const std::set<std::int64_t>& existing);

  // Returns Instant::max() if nothing is postponed.
  [[nodiscard]] Instant next_retry() const;
  // Returns the errors of the postponements, by the seq of their oldest rows.
  [[nodiscard]] std::map<std::int64_t, std::string> errors() const;
  // These count the postponements with an error.
  [[nodiscard]] std::size_t blocked_keys() const;
  [[nodiscard]] std::size_t blocked_topics() const;

 private:
  using Scope = std::pair<std::string, std::optional<std::string>>;  // a topic, and one of its keys or all
  struct Postponement {
    std::int64_t seq = 0;
    RowState cause = RowState::pending;
    Instant since{};
    Instant retry_at{};
    std::uint32_t failures = 0;
    std::string error{};
    bool is_admitted = false;  // to the current poll
  };
  using Table = std::map<Scope, Postponement>;
  // The number of postponed keys by their cause. All postponed topics count as `topic_rejected`.
  using Counts = std::map<RowState, std::size_t>;

  [[nodiscard]] Table take_retried(const RelayBatch& batch, bool is_full);
  [[nodiscard]] bool place(const BatchRow& item, const Table& retried, Counts& counts, Instant now);
  [[nodiscard]] static std::optional<Scope> choose_scope(const BatchRow& item, const Table& retried,
                                                         Counts& counts);
  [[nodiscard]] static Postponement renew(Postponement postponement, const BatchRow& item, Instant now);
  [[nodiscard]] static RowState category(const Scope& scope, const Postponement& postponement);

  Table postponements_;
  // Retries run in rounds. A round admits the postponements that were due when it began, until none is left,
  // so frequent retries of old rows cannot starve newer postponements.
  Instant round_start_{};
  bool is_round_open_ = false;
  // After retries have filled a batch, the next one admits none, so they cannot starve the other keys.
  bool skips_retries_ = false;
  // From this time on, a key whose backlog fills a batch is postponed briefly, so that the others get a turn.
  Instant next_yield_{};
};

}  // namespace vow::sdk
