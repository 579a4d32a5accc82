#include "tests/sim/imaged_log_store.h"

namespace vow::sim {

storage::Result<void> ImagedLogStore::write(std::span<const storage::LogWrite> batch) {
  expected_.in_doubt.assign(batch.begin(), batch.end());
  auto result = inner_.write(batch);
  if (!result) {
    if (result.error().fault == storage::Fault::no_space) expected_.in_doubt.clear();
    return result;
  }
  expected_.in_doubt.clear();
  for (const storage::LogWrite& write : batch) {
    if (write.truncate_from && *write.truncate_from <= expected_.durable.last().index)
      world_.record_event(Rare::entries_overwritten);
    if (write.compact_to) world_.record_event(Rare::log_compacted);
    expected_.durable.apply(write);
  }
  return result;
}

}  // namespace vow::sim
