#include "storage/log/memory_log_store.h"

namespace vow::storage {
namespace {

void check_hard_state_transition(HardState before, HardState after) {
  VOW_CHECK(after.term >= before.term, "term {} is below the previous term {}", after.term.value(),
            before.term.value());
  VOW_CHECK(after.term > before.term || before.vote.is_zero() || after.vote == before.vote,
            "second vote in term {}: for {} after {}", after.term.value(), after.vote.value(),
            before.vote.value());
}

}  // namespace

Result<void> MemoryLogStore::write(std::span<const LogWrite> batch) {
  for (const LogWrite& write : batch) apply(write);
  return {};
}

Result<std::vector<Entry>> MemoryLogStore::read(Index first, std::size_t max_bytes) {
  VOW_CHECK(first > base_.index, "cannot read entry {}: the log starts after {}", first.value(),
            base_.index.value());

  std::vector<Entry> found;
  std::size_t bytes = 0;
  for (Index i = first; i <= last().index; i = i.next()) {
    const Entry& entry = entries_[i - base_.index - 1];
    bytes += entry.payload.size();
    if (bytes > max_bytes && !found.empty()) break;
    found.push_back(entry);
  }
  return found;
}

LogPosition MemoryLogStore::last() const { return entries_.empty() ? base_ : entries_.back().position(); }

void MemoryLogStore::apply(const LogWrite& write) {
  if (write.hard_state) {
    check_hard_state_transition(hard_state_, *write.hard_state);
    hard_state_ = *write.hard_state;
  }
  committed_ = std::max(committed_, write.committed);

  if (write.restart_at) restart_at(*write.restart_at);
  if (write.truncate_from) truncate_from(*write.truncate_from);
  for (const Entry& entry : write.entries) append(entry);
  if (write.compact_to) compact_to(*write.compact_to);
}

void MemoryLogStore::restart_at(LogPosition position) {
  VOW_CHECK(position.index >= base_.index, "cannot restart at {}: the log starts after {}",
            position.index.value(), base_.index.value());
  entries_.clear();
  base_ = position;
}

void MemoryLogStore::truncate_from(Index from) {
  VOW_CHECK(from > base_.index && from <= last().index.next(), "cannot truncate from {}: the log is ({}, {}]",
            from.value(), base_.index.value(), last().index.value());
  entries_.resize(from - base_.index - 1);
}

void MemoryLogStore::append(const Entry& entry) {
  VOW_CHECK(entry.index == last().index.next(), "cannot append entry {} after {}", entry.index.value(),
            last().index.value());
  VOW_CHECK(entry.term >= last().term, "cannot append term {} after term {}", entry.term.value(),
            last().term.value());
  entries_.push_back(entry);
}

void MemoryLogStore::compact_to(LogPosition position) {
  VOW_CHECK(position.index >= base_.index && position.index <= last().index,
            "cannot compact to {}: the log is ({}, {}]", position.index.value(), base_.index.value(),
            last().index.value());
  VOW_CHECK(position.term == term_at(position.index), "cannot compact to term {} at {}, which has term {}",
            position.term.value(), position.index.value(), term_at(position.index).value());

  entries_.erase(entries_.begin(),
                 entries_.begin() + static_cast<std::ptrdiff_t>(position.index - base_.index));
  base_ = position;
}

Term MemoryLogStore::term_at(Index index) const {
  return index == base_.index ? base_.term : entries_[index - base_.index - 1].term;
}

}  // namespace vow::storage
