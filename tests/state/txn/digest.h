// Digests that are equal on all replicas that applied the same commands.
#pragma once

#include <cstdint>

#include "common/base/bytes.h"
#include "common/base/checksum.h"
#include "coordinator/state/txn/decisions.h"

namespace vow::txn {

// Sums the checksums of the encoded records, because replicas may store them in different slots.
std::uint64_t table_digest(const auto& table, auto encode_record) {
  std::uint64_t sum = 0;
  for (std::size_t slot = 0; slot < table.slots(); ++slot) {
    if (const auto record = table.at(slot)) sum += checksum(encode_record(*record));
  }
  return sum;
}

inline std::uint64_t digest_of(const CommittedBits& bits) {
  return table_digest(bits.chunks(), [](const CommittedBits::Chunk& bitmap) {
    ByteWriter out;
    for (const std::uint32_t part : {bitmap.term, bitmap.session, bitmap.index}) out.u32(part);
    out.u64(bitmap.max_deadline_ms);
    for (const std::uint64_t word : bitmap.bits) out.u64(word);
    return out.take();
  });
}

// Omits the resource names, whose indexes differ between replicas.
inline std::uint64_t digest_of(const Decisions::Header& header) {
  ByteWriter out;
  out.u32(header.cluster_id);
  for (const std::uint32_t adopted : header.incarnations) out.u32(adopted);
  for (const std::uint64_t number :
       {header.grace_period_ms, header.horizon_ms, header.time_ms, header.finished_count})
    out.u64(number);
  for (const ForceBranch& force : header.forced) {
    out.bytes(to_string(force.xid));
    out.bytes(force.branch.view());
    out.u8(force.committed ? 1 : 0);
    out.u64(force.timestamp_ms);
    out.bytes(force.operator_name);
    out.bytes(force.reason);
  }
  for (const TermEpochs& row : header.epochs) {
    out.u64(row.term.value());
    for (const std::uint32_t number : {row.first, row.count, row.truncated ? 1u : 0u}) out.u32(number);
  }
  for (const ForceOutcome& outcome : header.forced_outcomes) {
    out.bytes(to_string(outcome.xid));
    out.u8(outcome.committed ? 1 : 0);
    for (const Preparation& named : outcome.preparations) {
      out.bytes(named.branch.view());
      out.u64(named.nonce.value());
    }
  }
  for (const TimeReset& reset : header.time_resets) {
    for (const std::uint64_t number : {reset.term.value(), reset.time_ms, reset.previous_horizon_ms})
      out.u64(number);
  }
  return checksum(out.view());
}

inline std::uint64_t digest_of(const Decisions& decisions) {
  const auto encode_decision = [&](const Decision& decision) {
    ByteWriter out;
    out.bytes(to_string(decision.xid));
    out.u64(decision.decided_ms);
    out.u64(decision.finish_order);
    for (const DecidedBranch& decided : decision.branches) {
      out.bytes(decided.preparation.branch.view());
      out.u64(decided.preparation.nonce.value());
      out.bytes(decisions.resources().name(decided.resource_index));
      out.u8(decided.forced ? 1 : 0);
    }
    return out.take();
  };
  return digest_of(decisions.header()) + digest_of(decisions.bits()) +
         table_digest(decisions, encode_decision);
}

}  // namespace vow::txn
