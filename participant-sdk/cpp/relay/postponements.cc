#include "participant-sdk/cpp/relay/postponements.h"

#include <algorithm>
#include <string_view>

#include "common/base/backoff.h"

namespace vow::sdk {
namespace {

using TopicAndKey = std::pair<std::string_view, std::string_view>;

constexpr std::size_t large_payload_bytes = std::size_t{64} * 1024;
// A poll that looks past a backlog reads all of it, so it is not repeated sooner if it has found nothing.
constexpr std::chrono::milliseconds yield_interval{500};

// Most waits take a few milliseconds, so the delay is a fraction of the time that has passed.
Instant::duration recheck_delay(Instant::duration waited, std::chrono::milliseconds limit) {
  return std::clamp<Instant::duration>(waited / 4, std::chrono::milliseconds(2), limit);
}

}  // namespace

std::vector<BatchRow*> leading_rows(RelayBatch& batch, RowState state) {
  std::vector<BatchRow*> leading;
  std::set<TopicAndKey> interrupted;
  for (BatchRow& item : batch) {
    const TopicAndKey key{item.row.topic, item.row.key};
    if (item.state != state) {
      interrupted.insert(key);
    } else if (!interrupted.contains(key)) {
      leading.push_back(&item);
    }
  }
  return leading;
}

// There is no jitter, so keys that were rejected together share one batch when they are retried.
std::chrono::milliseconds relay_backoff(std::uint32_t failures) {
  const std::uint64_t delay = max_backoff_ms({.first_ms = 100, .cap_ms = 10'000}, failures);
  return std::chrono::milliseconds(static_cast<std::int64_t>(delay));
}

sql::Exclusions Holds::begin_batch(Instant now) {
  const bool admits_retries = !std::exchange(skips_retries_, false);
  if (!is_round_open_ || next_retry() > round_start_) round_start_ = now;

  sql::Exclusions excluded;
  for (auto& [scope, hold] : holds_) {
    hold.is_admitted = admits_retries && hold.retry_at <= round_start_;
    if (hold.is_admitted) continue;

    const auto& [topic, key] = scope;
    if (key) {
      excluded.keys[topic].push_back(*key);
    } else {
      excluded.topics.insert(topic);
    }
  }
  return excluded;
}

bool Holds::end_batch(const RelayBatch& batch, bool is_full, Instant now) {
  const bool had_retries =
      std::ranges::any_of(holds_, [](const auto& entry) { return entry.second.is_admitted; });
  if (had_retries) {
    is_round_open_ = is_full;
    skips_retries_ = is_full;
  }

  const Table retried = take_retried(batch, is_full);
  Counts counts;
  for (const auto& [scope, hold] : holds_) ++counts[category(scope, hold)];

  if (batch.empty()) next_yield_ = now + yield_interval;
  const bool must_yield = is_full && now >= next_yield_;

  // Hold each key at its first row that was not delivered.
  std::set<TopicAndKey> advanced;
  std::set<TopicAndKey> stopped_keys;
  bool has_placed = false;
  for (const BatchRow& item : batch) {
    const TopicAndKey key{item.row.topic, item.row.key};
    if (stopped_keys.contains(key)) continue;
    if (item.state == RowState::delivered) {
      advanced.insert(key);
      continue;
    }
    stopped_keys.insert(key);

    // A key that is making progress needs no pause, unless a message was rejected, or its backlog fills the
    // batch and so hides the other keys.
    const bool is_rejected = item.state == RowState::rejected || item.state == RowState::topic_rejected;
    const bool needs_pause = !advanced.contains(key) || is_rejected || must_yield;
    if (item.state == RowState::pending || !needs_pause) continue;
    if (place(item, retried, counts, now)) has_placed = true;
  }
  return !advanced.empty() || (is_full && has_placed);
}

// Removes and returns the holds that have rows in the batch. Also removes those that have no rows any more.
Holds::Table Holds::take_retried(const RelayBatch& batch, bool is_full) {
  Table retried;
  for (const BatchRow& item : batch) {
    if (holds_.empty()) break;
    retried.insert(holds_.extract(Scope{item.row.topic, std::nullopt}));
    retried.insert(holds_.extract(Scope{item.row.topic, item.row.key}));
  }

  if (!is_full) std::erase_if(holds_, [](const auto& entry) { return entry.second.is_admitted; });
  return retried;
}

// Returns false if the row is held already, or cannot be held.
bool Holds::place(const BatchRow& item, const Table& retried, Counts& counts, Instant now) {
  if (holds_.contains(Scope{item.row.topic, std::nullopt})) return false;
  const std::optional<Scope> scope = choose_scope(item, retried, counts);
  if (!scope) return false;

  // The backoff continues only if the same row has stopped again.
  Hold hold{.seq = item.row.seq, .cause = item.state, .since = now};
  const auto previous = retried.find(*scope);
  if (previous != retried.end() && previous->second.seq == item.row.seq) hold = previous->second;

  hold = renew(std::move(hold), item, now);
  ++counts[category(*scope, hold)];
  holds_.emplace(*scope, std::move(hold));
  return true;
}

std::optional<Holds::Scope> Holds::choose_scope(const BatchRow& item, const Table& retried, Counts& counts) {
  Scope key{item.row.topic, item.row.key};
  Scope topic{item.row.topic, std::nullopt};

  if (item.state == RowState::deferred) {
    // An outstanding retry keeps its hold, and with it the error.
    for (const Scope& scope : {topic, key}) {
      const auto previous = retried.find(scope);
      if (previous != retried.end() && previous->second.seq == item.row.seq) return scope;
    }
    if (counts[RowState::deferred] < max_deferred_keys) return key;
    return std::nullopt;
  }

  if (item.state == RowState::waiting && counts[RowState::waiting] < max_waiting_keys) return key;
  if (item.state == RowState::rejected && counts[RowState::rejected] < max_rejected_keys) return key;
  if (counts[RowState::topic_rejected] < max_topics) return topic;
  return std::nullopt;
}

Holds::Hold Holds::renew(Hold hold, const BatchRow& item, Instant now) {
  const Instant::duration waited = now - hold.since;
  hold.is_admitted = false;

  if (item.state == RowState::deferred) {
    if (hold.cause == RowState::waiting) hold = {.seq = hold.seq, .cause = item.state, .since = now};

    // Each retry fetches the payload again.
    const bool is_large = item.row.payload_bytes > large_payload_bytes;
    hold.retry_at = now + recheck_delay(now - hold.since, std::chrono::milliseconds(is_large ? 1'000 : 100));
    return hold;
  }

  hold.cause = item.state;
  if (item.state == RowState::waiting) {
    // A row with an error has waited under a predecessor, whose finding must not disappear in a takeover.
    if (waited >= stuck_after || item.row.has_error) hold.error = item.reason;
    hold.retry_at = now + recheck_delay(waited, std::chrono::seconds(1));
  } else {
    hold.error = item.reason;
    hold.retry_at = now + relay_backoff(++hold.failures);
  }
  return hold;
}

RowState Holds::category(const Scope& scope, const Hold& hold) {
  return scope.second ? hold.cause : RowState::topic_rejected;
}

void Holds::release_dropped(const std::set<std::int64_t>& existing) {
  std::erase_if(holds_, [&](const auto& entry) {
    const Hold& hold = entry.second;
    return !hold.error.empty() && !existing.contains(hold.seq);
  });
}

Instant Holds::next_retry() const {
  Instant next = Instant::max();
  for (const auto& [scope, hold] : holds_) next = std::min(next, hold.retry_at);
  return next;
}

std::map<std::int64_t, std::string> Holds::errors() const {
  std::map<std::int64_t, std::string> by_seq;
  for (const auto& [scope, hold] : holds_) {
    if (!hold.error.empty()) by_seq.emplace(hold.seq, hold.error);
  }
  return by_seq;
}

std::size_t Holds::held_keys() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      holds_, [](const auto& entry) { return entry.first.second && !entry.second.error.empty(); }));
}

std::size_t Holds::held_topics() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      holds_, [](const auto& entry) { return !entry.first.second && !entry.second.error.empty(); }));
}

}  // namespace vow::sdk
