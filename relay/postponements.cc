#include "relay/postponements.h"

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

sql::Exclusions Postponements::begin_batch(Instant now) {
  const bool admits_retries = !std::exchange(skips_retries_, false);
  if (!is_round_open_ || next_retry() > round_start_) round_start_ = now;

  sql::Exclusions excluded;
  for (auto& [scope, postponement] : postponements_) {
    postponement.is_admitted = admits_retries && postponement.retry_at <= round_start_;
    if (postponement.is_admitted) continue;

    const auto& [topic, key] = scope;
    if (key) {
      excluded.keys[topic].push_back(*key);
    } else {
      excluded.topics.insert(topic);
    }
  }
  return excluded;
}

bool Postponements::end_batch(const RelayBatch& batch, bool is_full, Instant now) {
  const bool had_retries =
      std::ranges::any_of(postponements_, [](const auto& entry) { return entry.second.is_admitted; });
  if (had_retries) {
    is_round_open_ = is_full;
    skips_retries_ = is_full;
  }

  const Table retried = take_retried(batch, is_full);
  Counts counts;
  for (const auto& [scope, postponement] : postponements_) ++counts[category(scope, postponement)];

  if (batch.empty()) next_yield_ = now + yield_interval;
  const bool must_yield = is_full && now >= next_yield_;

  // Postpone each key at its first row that was not delivered.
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

// Removes and returns the postponements that have rows in the batch. Also removes those that have no rows
// any more.
Postponements::Table Postponements::take_retried(const RelayBatch& batch, bool is_full) {
  Table retried;
  for (const BatchRow& item : batch) {
    if (postponements_.empty()) break;
    retried.insert(postponements_.extract(Scope{item.row.topic, std::nullopt}));
    retried.insert(postponements_.extract(Scope{item.row.topic, item.row.key}));
  }

  if (!is_full) std::erase_if(postponements_, [](const auto& entry) { return entry.second.is_admitted; });
  return retried;
}

// Returns false if the row is postponed already, or cannot be postponed.
bool Postponements::place(const BatchRow& item, const Table& retried, Counts& counts, Instant now) {
  if (postponements_.contains(Scope{item.row.topic, std::nullopt})) return false;
  const std::optional<Scope> scope = choose_scope(item, retried, counts);
  if (!scope) return false;

  // The backoff continues only if the same row has stopped again.
  Postponement postponement{.seq = item.row.seq, .cause = item.state, .since = now};
  const auto previous = retried.find(*scope);
  if (previous != retried.end() && previous->second.seq == item.row.seq) postponement = previous->second;

  postponement = renew(std::move(postponement), item, now);
  ++counts[category(*scope, postponement)];
  postponements_.emplace(*scope, std::move(postponement));
  return true;
}

std::optional<Postponements::Scope> Postponements::choose_scope(const BatchRow& item, const Table& retried,
                                                                Counts& counts) {
  Scope key{item.row.topic, item.row.key};
  Scope topic{item.row.topic, std::nullopt};

  if (item.state == RowState::deferred) {
    // An outstanding retry keeps its postponement, and with it the error.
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

Postponements::Postponement Postponements::renew(Postponement postponement, const BatchRow& item,
                                                 Instant now) {
  const Instant::duration waited = now - postponement.since;
  postponement.is_admitted = false;

  if (item.state == RowState::deferred) {
    if (postponement.cause == RowState::waiting)
      postponement = {.seq = postponement.seq, .cause = item.state, .since = now};

    // Each retry fetches the payload again.
    const bool is_large = item.row.payload_bytes > large_payload_bytes;
    postponement.retry_at =
        now + recheck_delay(now - postponement.since, std::chrono::milliseconds(is_large ? 1'000 : 100));
    return postponement;
  }

  postponement.cause = item.state;
  if (item.state == RowState::waiting) {
    // A row with an error has waited under a predecessor, whose finding must not disappear in a takeover.
    if (waited >= stuck_after || item.row.has_error) postponement.error = item.reason;
    postponement.retry_at = now + recheck_delay(waited, std::chrono::seconds(1));
  } else {
    postponement.error = item.reason;
    postponement.retry_at = now + relay_backoff(++postponement.failures);
  }
  return postponement;
}

RowState Postponements::category(const Scope& scope, const Postponement& postponement) {
  return scope.second ? postponement.cause : RowState::topic_rejected;
}

void Postponements::release_dropped(const std::set<std::int64_t>& existing) {
  std::erase_if(postponements_, [&](const auto& entry) {
    const Postponement& postponement = entry.second;
    return !postponement.error.empty() && !existing.contains(postponement.seq);
  });
}

Instant Postponements::next_retry() const {
  Instant next = Instant::max();
  for (const auto& [scope, postponement] : postponements_) next = std::min(next, postponement.retry_at);
  return next;
}

std::map<std::int64_t, std::string> Postponements::errors() const {
  std::map<std::int64_t, std::string> by_seq;
  for (const auto& [scope, postponement] : postponements_) {
    if (!postponement.error.empty()) by_seq.emplace(postponement.seq, postponement.error);
  }
  return by_seq;
}

std::size_t Postponements::blocked_keys() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      postponements_, [](const auto& entry) { return entry.first.second && !entry.second.error.empty(); }));
}

std::size_t Postponements::blocked_topics() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      postponements_, [](const auto& entry) { return !entry.first.second && !entry.second.error.empty(); }));
}

}  // namespace vow::sdk
