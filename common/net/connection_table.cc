#include "common/net/connection_table.h"

#include <algorithm>

#include <sys/socket.h>

#include "common/base/fair_share.h"

namespace vow::net {

ConnectionTable::Stats ConnectionTable::stats() const {
  const std::lock_guard lock(mutex_);
  return stats_;
}

// The thread that owns the connection sees the end of its stream, and closes it.
void ConnectionTable::displace_stranger() {
  // Of equally large groups, choose the one with the oldest connection.
  const auto largest = std::ranges::max_element(strangers_, {}, [](const auto& group) {
    return std::pair(group.second.size(), ~group.second.begin()->first);
  });

  const auto oldest = largest->second.begin();
  ::shutdown(oldest->second, SHUT_RDWR);
  largest->second.erase(oldest);
  if (largest->second.empty()) strangers_.erase(largest);

  --stats_.strangers;
  ++stats_.displaced;
}

ConnectionSlot::ConnectionSlot(std::shared_ptr<ConnectionTable> table, int socket, std::string_view address,
                               bool is_stranger)
    : table_(std::move(table)),
      socket_(socket),
      group_(address.substr(0, address.rfind(':')), /*is_silent=*/true),
      is_trusted_(!is_stranger) {
  const std::lock_guard lock(table_->mutex_);
  enter();
}

ConnectionSlot::~ConnectionSlot() {
  const std::lock_guard lock(table_->mutex_);
  leave();
  if (principal_ != nullptr && principal_->second.connections == 0) {
    table_->principals_.erase(table_->principals_.find(principal_->first));
  }
}

void ConnectionSlot::enter() {
  ConnectionTable& table = *table_;
  if (is_stranger()) {
    ++table.last_arrival_;
    arrival_ = table.last_arrival_;
    table.strangers_[group_][arrival_] = socket_;
    ++table.stats_.strangers;
    if (table.stats_.strangers > table.limits_.strangers) table.displace_stranger();
    return;
  }

  for (ConnectionTable::Usage* usage : {&table.stats_.admitted, principal_ ? &principal_->second : nullptr}) {
    if (usage == nullptr) continue;
    ++usage->connections;
    for (std::size_t i = 0; i < bytes_.size(); ++i) usage->bytes[i] += bytes_[i];
  }
}

void ConnectionSlot::leave() {
  ConnectionTable& table = *table_;
  if (is_stranger()) {
    const auto group = table.strangers_.find(group_);
    if (group == table.strangers_.end()) return;  // displaced
    const bool was_present = group->second.erase(arrival_) > 0;
    if (!was_present) return;  // displaced

    if (group->second.empty()) table.strangers_.erase(group);
    --table.stats_.strangers;
    return;
  }

  for (ConnectionTable::Usage* usage : {&table.stats_.admitted, principal_ ? &principal_->second : nullptr}) {
    if (usage == nullptr) continue;
    --usage->connections;
    for (std::size_t i = 0; i < bytes_.size(); ++i) usage->bytes[i] -= bytes_[i];
  }
}

void ConnectionSlot::end_silence() {
  if (!group_.second) return;
  const std::lock_guard lock(table_->mutex_);
  leave();
  group_.second = false;
  enter();
}

void ConnectionSlot::trust() {
  const std::lock_guard lock(table_->mutex_);
  leave();
  is_trusted_ = true;
  enter();
}

bool ConnectionSlot::assign(std::string_view principal) {
  const std::string_view current = principal_ ? std::string_view(principal_->first) : "";
  if (is_trusted_ || principal == current) return true;

  ConnectionTable& table = *table_;
  const std::lock_guard lock(table.mutex_);
  auto* const entry =
      principal.empty() ? nullptr : &*table.principals_.try_emplace(std::string(principal)).first;
  const bool fits =
      entry == nullptr || is_within_share(entry->second.connections, table.stats_.admitted.connections,
                                          table.limits_.connections);
  if (!fits && is_stranger()) return false;

  // A connection that does not fit loses its previous principal, and becomes a stranger.
  leave();
  principal_ = fits ? entry : nullptr;
  enter();
  return fits;
}

bool ConnectionSlot::count_request(std::size_t bytes) {
  if (!is_stranger()) return true;
  received_bytes_ += std::max(bytes, min_request_bytes);
  return received_bytes_ < stranger_bytes;
}

bool ConnectionSlot::charge(Buffer buffer, std::size_t bytes) {
  const auto index = static_cast<std::size_t>(buffer);
  const std::size_t before = std::exchange(bytes_[index], bytes);

  // The responses to a stranger are small or static, and its allowance limits their number.
  if (is_stranger()) return buffer == Buffer::unsent || bytes <= stranger_bytes;
  if (bytes == before) return true;

  // The difference wraps around if the buffer shrinks, which the additions undo.
  const std::lock_guard lock(table_->mutex_);
  const std::size_t change = bytes - before;
  table_->stats_.admitted.bytes[index] += change;
  if (principal_) principal_->second.bytes[index] += change;
  if (bytes < before || bytes <= guaranteed_bytes) return true;

  const std::size_t total = table_->stats_.admitted.bytes[index];
  const std::size_t own = principal_ ? principal_->second.bytes[index] : 0;
  return is_within_share(own, total, table_->limits_.bytes[index]);
}

}  // namespace vow::net
