#include "tests/sim/network.h"

#include <algorithm>
#include <utility>

#include "common/base/checksum.h"

namespace vow::sim {
namespace {

std::uint64_t checksum_of(const std::vector<storage::Entry>& entries) {
  std::uint64_t sum = 0;
  for (const storage::Entry& entry : entries) sum = checksum(entry.payload.view(), sum);
  return sum;
}

std::string describe_one(const raft::Message& message) {
  const auto* append = std::get_if<raft::Append>(&message.body);
  if (append == nullptr || append->entries.empty()) return raft::describe(message);
  return fmt::format("{} #{:08x}", raft::describe(message), checksum_of(append->entries) & 0xffffffff);
}

std::string describe_one(const node::SnapshotChunk& chunk) {
  return fmt::format("{}->{} t{} snapshot chunk of {} at {}, {} bytes #{:08x}", to_string(chunk.from),
                     to_string(chunk.to), to_string(chunk.term), raft::describe(chunk.id.position),
                     chunk.offset, chunk.bytes.size(), checksum(chunk.bytes.view()) & 0xffffffff);
}

std::string describe_one(const node::SnapshotAck& ack) {
  return fmt::format("{}->{} t{} snapshot ack of {} at {}{}", to_string(ack.from), to_string(ack.to),
                     to_string(ack.term), raft::describe(ack.id.position), ack.offset,
                     ack.installed ? ", installed" : "");
}

std::string describe_one(const node::ClockReading& reading) {
  return fmt::format("{}->{} clock {}", to_string(reading.from), to_string(reading.to), reading.wall_ms);
}

}  // namespace

std::string describe(const node::PeerMessage& message) {
  return std::visit([](const auto& body) { return describe_one(body); }, message);
}

void Network::send(const node::PeerMessage& message) {
  if (observe_) observe_(message);
  if (!healed_ && random_.chance(world_.options.network.loss)) {
    world_.record_event(Rare::message_lost);
    world_.trace.line("lost: {}", describe(message));
    return;
  }
  transmit(message);
  if (!healed_ && random_.chance(world_.options.network.duplication)) {
    world_.record_event(Rare::message_duplicated);
    transmit(message);
  }
}

void Network::transmit(const node::PeerMessage& message) {
  const NetworkOptions& options = world_.options.network;
  Time delay = options.min_latency + random_.below(options.latency_spread + 1);
  if (!healed_ && random_.chance(options.late)) delay += random_.below(options.max_late);
  world_.clock.after(delay, [this, message, sent_at = world_.clock.now(), sequence = next_sequence_++] {
    deliver(message, sent_at, sequence);
  });
}

void Network::deliver(const node::PeerMessage& message, Time sent_at, std::uint64_t sequence) {
  const NodeId from = node::sender(message);
  const NodeId to = node::receiver(message);
  if (is_partitioned(from, to)) {
    world_.trace.line("partitioned: {}", describe(message));
    return;
  }
  const auto receiver = receivers_.find(to);
  if (receiver == receivers_.end()) {
    world_.trace.line("no receiver: {}", describe(message));
    return;
  }
  std::uint64_t& newest = newest_arrived_[{from, to}];
  if (sequence < newest) world_.record_event(Rare::message_overtaken);
  newest = std::max(newest, sequence);
  if (!receivers_.contains(from)) world_.record_event(Rare::message_outlived_sender);
  if (world_.clock.now() - sent_at > 2 * second) world_.record_event(Rare::message_very_late);
  world_.trace.line("{}", describe(message));
  receiver->second(message);
}

std::uint64_t Network::add_partition(Partition add_partition) {
  partitions_[next_partition_] = std::move(add_partition);
  return next_partition_++;
}

void Network::heal_all() {
  partitions_.clear();
  healed_ = true;
}

bool Network::is_partitioned(NodeId from, NodeId to) const {
  return std::any_of(partitions_.begin(), partitions_.end(), [&](const auto& entry) {
    const Partition& add_partition = entry.second;
    const auto outside = [&](NodeId node) {
      return !add_partition.inside.contains(node) &&
             (add_partition.outside.empty() || add_partition.outside.contains(node));
    };
    return (add_partition.outward && add_partition.inside.contains(from) && outside(to)) ||
           (add_partition.inward && add_partition.inside.contains(to) && outside(from));
  });
}

}  // namespace vow::sim
