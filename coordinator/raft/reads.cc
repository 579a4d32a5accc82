#include "coordinator/raft/reads.h"

#include <algorithm>

namespace vow::raft {

bool Reads::begin_round() {
  if (pending_.empty() || pending_.back().round != 0) return false;

  ++round_;
  for (auto read = pending_.rbegin(); read != pending_.rend() && read->round == 0; ++read) {
    read->round = round_;
  }
  return true;
}

std::vector<ReadReady> Reads::take_confirmed(std::uint64_t round) {
  std::vector<ReadReady> ready;
  while (!pending_.empty() && pending_.front().round != 0 && pending_.front().round <= round) {
    ready.push_back({pending_.front().id, pending_.front().index});
    pending_.pop_front();
  }
  return ready;
}

std::vector<ReadId> Reads::drop_all() {
  std::vector<ReadId> dropped;
  for (const PendingRead& read : pending_) dropped.push_back(read.id);
  pending_.clear();
  return dropped;
}

void Reads::raise_indices(Index first) {
  for (PendingRead& read : pending_) read.index = std::max(read.index, first);
}

}  // namespace vow::raft
