#include "coordinator/raft/log.h"

#include <algorithm>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/limits.h"

namespace vow::raft {

Log::Log(LogPosition base, std::vector<Entry> entries)
    : base_(base),
      entries_(std::make_move_iterator(entries.begin()), std::make_move_iterator(entries.end())) {
  written_ = last().index;
  stable_ = written_;
  for (const Entry& entry : entries_) payload_bytes_ += entry.payload.size();
  check_invariants();
}

std::optional<Term> Log::term_at(Index index) const {
  if (index == base_.index) return base_.term;
  if (index < base_.index || index > last().index) return std::nullopt;
  return entries_[offset(index)].term;
}

const Entry& Log::at(Index index) const {
  VOW_CHECK(index > base_.index && index <= last().index, "entry {} is not in {}..{}", index.value(),
            base_.index.value() + 1, last().index.value());
  return entries_[offset(index)];
}

std::vector<Entry> Log::slice(Index first, Index last_index, std::size_t max_bytes,
                              std::size_t max_entries) const {
  std::vector<Entry> result;
  std::size_t bytes = 0;
  for (Index i = first; i <= last_index && result.size() < max_entries; i = i.next()) {
    const Entry& entry = at(i);
    bytes += entry.payload.size();
    if (!result.empty() && bytes > max_bytes) break;
    result.push_back(entry);
  }
  return result;
}

bool Log::is_up_to_date(LogPosition other) const {
  const LogPosition local_last = last();
  return other.term > local_last.term || (other.term == local_last.term && other.index >= local_last.index);
}

LogPosition Log::find_possible_match(LogPosition other) const {
  Index index = std::min(other.index, last().index);
  while (index > base_.index && *term_at(index) > other.term) index = index.prev();
  return {index, term_at(index).value_or(Term())};
}

Index Log::compaction_point(Index snapshot, std::uint64_t keep_entries, std::size_t keep_bytes) const {
  std::size_t bytes = 0;
  Index point = snapshot;
  while (point > base_.index && snapshot - point < keep_entries) {
    bytes += at(point).payload.size();
    if (bytes > keep_bytes) break;
    point = point.prev();
  }
  return point;
}

void Log::append(Entry entry) {
  VOW_CHECK(entry.index == last().index.next(), "entry {} does not follow {}", entry.index.value(),
            last().index.value());
  VOW_CHECK(entry.term >= last().term, "entry {} of term {} follows an entry of term {}", entry.index.value(),
            entry.term.value(), last().term.value());

  payload_bytes_ += entry.payload.size();
  unwritten_bytes_ += entry.payload.size();
  unpersisted_bytes_ += entry.payload.size();
  entries_.push_back(std::move(entry));
}

void Log::truncate_from(Index index) {
  VOW_CHECK(index > base_.index, "cannot truncate at {}: the log is compacted up to {}", index.value(),
            base_.index.value());

  while (last().index >= index) {
    if (last().index > written_) {
      unwritten_bytes_ -= entries_.back().payload.size();
      unpersisted_bytes_ -= entries_.back().payload.size();
    }
    payload_bytes_ -= entries_.back().payload.size();
    entries_.pop_back();
  }

  // Entries that were already handed to the disk must be removed by the next write.
  if (index <= written_) {
    unwritten_truncation_ = std::min(index, unwritten_truncation_.value_or(index));
    written_ = index.prev();
  }

  // In-flight writes may still persist truncated entries, and must not advance `stable_` over them.
  stable_ = std::min(stable_, index.prev());
  if (VOW_INJECTED_BUG(truncation_ignores_pending_writes)) return;
  for (auto& write : pending_writes_) write.last = std::min(write.last, index.prev());
}

void Log::compact(LogPosition to) {
  VOW_CHECK(contains(to), "cannot compact to {}, which is not in the log", describe(to));
  VOW_CHECK(to.index <= stable_, "cannot compact to {}: the log is durable only up to {}", describe(to),
            stable_.value());

  while (!entries_.empty() && entries_.front().index <= to.index) {
    payload_bytes_ -= entries_.front().payload.size();
    entries_.pop_front();
  }
  base_ = to;
  unwritten_compaction_ = to;
}

void Log::restart_at(LogPosition position) {
  entries_.clear();
  payload_bytes_ = 0;
  base_ = position;
  written_ = position.index;
  stable_ = position.index;

  // Writes in flight belong to the discarded log, so their completion must not advance `stable_`.
  for (auto& write : pending_writes_) write.last = Index();

  // The restart supersedes every change that has not been written.
  unpersisted_bytes_ -= unwritten_bytes_;
  unwritten_bytes_ = 0;
  unwritten_truncation_.reset();
  unwritten_compaction_.reset();
  unwritten_restart_ = position;
}

bool Log::has_unwritten() const {
  return unwritten_restart_ || unwritten_truncation_ || unwritten_compaction_ || written_ < last().index;
}

storage::LogWrite Log::take_unwritten(PersistSeq seq) {
  storage::LogWrite write;
  write.restart_at = std::exchange(unwritten_restart_, std::nullopt);
  write.truncate_from = std::exchange(unwritten_truncation_, std::nullopt);
  write.compact_to = std::exchange(unwritten_compaction_, std::nullopt);
  for (Index i = written_.next(); i <= last().index; i = i.next()) write.entries.push_back(at(i));

  written_ = last().index;
  pending_writes_.push_back({seq, written_, std::exchange(unwritten_bytes_, 0)});
  return write;
}

void Log::persisted(PersistSeq seq) {
  while (!pending_writes_.empty() && pending_writes_.front().seq <= seq) {
    stable_ = std::max(stable_, pending_writes_.front().last);
    unpersisted_bytes_ -= pending_writes_.front().bytes;
    pending_writes_.pop_front();
  }
}

bool Log::is_backlogged() const {
  return unpersisted_bytes_ > limits::max_unpersisted_bytes ||
         pending_writes_.size() > limits::max_unpersisted_writes ||
         payload_bytes_ + entries_.size() * limits::entry_memory_bytes > max_bytes_;
}

void Log::check_invariants() const {
  VOW_CHECK(base_.index <= stable_ && stable_ <= written_ && written_ <= last().index,
            "base {} stable {} written {} last {}", base_.index.value(), stable_.value(), written_.value(),
            last().index.value());

  LogPosition previous = base_;
  std::size_t payload_bytes = 0;
  for (const Entry& entry : entries_) {
    VOW_CHECK(entry.index == previous.index.next() && entry.term >= previous.term, "entry {} after {}",
              describe(entry.position()), describe(previous));
    previous = entry.position();
    payload_bytes += entry.payload.size();
  }

  VOW_CHECK(payload_bytes == payload_bytes_, "{} bytes are counted as {}", payload_bytes, payload_bytes_);
  VOW_CHECK(unwritten_bytes_ <= unpersisted_bytes_, "{} unwritten of {} unpersisted bytes", unwritten_bytes_,
            unpersisted_bytes_);
}

}  // namespace vow::raft
