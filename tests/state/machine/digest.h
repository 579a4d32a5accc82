// A digest that is equal on all replicas that applied the same commands.
#pragma once

#include <cstdint>

#include "coordinator/state/machine/record_fields.h"
#include "tests/state/txn/digest.h"

namespace vow::machine {

inline std::uint64_t digest_of(const Machine& machine) {
  Encoder encoder;
  const auto encode_record = [&](const auto& record) {
    encoder.write(record);
    return encoder.take();
  };
  const auto encode_registered = [&](const registered::Transaction& transaction) {
    encoder.write(transaction.branches);
    return encode_record(transaction);
  };
  const std::uint64_t tables = txn::table_digest(machine.registered(), encode_registered) +
                               txn::table_digest(machine.registered().finished(), encode_record) +
                               txn::table_digest(machine.sagas(), encode_record) +
                               txn::table_digest(machine.keys().entries(), encode_record) +
                               txn::table_digest(machine.locks().leases(), encode_record) +
                               txn::table_digest(machine.locks().entries(), encode_record);
  for (const auto& [node, addresses] : machine.members()) encoder.write(UpdateMember{node, addresses});
  encoder.write(machine.roster().declared);
  encoder.write(machine.roster().removed);
  for (const auto& [principal, grant] : machine.access()->grants()) encoder.write(*grant);
  for (const auto& [id, token] : machine.access()->tokens()) encoder.write(*token);
  for (const auto& [name, resource] : machine.resources()) encoder.write(resource);
  encoder.write(machine.restore_info());
  encoder.write(machine.placement());
  encoder.write(tables + machine.locks().counter());
  return checksum(encoder.take(), txn::digest_of(machine.decisions()));
}

}  // namespace vow::machine
