#include "coordinator/node/disk.h"

#include <exception>
#include <utility>

#include "common/base/bug_injection.h"
#include "common/base/check.h"
#include "common/base/limits.h"

namespace vow::node {
namespace {

using storage::Fault;

bool is_empty(const storage::LogWrite& write) {
  return !write.hard_state && !write.restart_at && !write.truncate_from && write.entries.empty() &&
         !write.compact_to;
}

// A state that cannot be encoded, for example for lack of memory, would stop every member alike. Nothing on
// the disk has changed, so the failure is reported as transient.
storage::Result<std::optional<std::string>> encode_next_chunk(StateMachine::Frozen& state) {
  try {
    return state.next_chunk();
  } catch (const CheckFailed&) {
    throw;
  } catch (const std::exception& error) {
    return storage::failure(Fault::no_space, fmt::format("cannot encode the state: {}", error.what()));
  }
}

DiskEvent run(SaveSnapshot job, storage::SnapshotStore& store) {
  store.retain(job.in_transfer);
  auto writer = store.begin(job.position, job.configuration);
  if (!writer) return SnapshotSaved{Failure{writer.error()}};

  while (true) {
    const auto chunk = encode_next_chunk(*job.frozen);
    if (!chunk) return SnapshotSaved{Failure{chunk.error()}};
    if (!chunk->has_value()) return SnapshotSaved{(*writer)->finish()};

    const auto written = (*writer)->append(**chunk);
    if (!written) return SnapshotSaved{Failure{written.error()}};
  }
}

DiskEvent run(LoadSnapshot job, storage::SnapshotStore& store) {
  auto loaded = load_latest(store, *job.loader);
  if (!loaded && loaded.error().fault != Fault::no_space) return DiskFailed{loaded.error()};
  return SnapshotLoaded{std::move(loaded), std::move(job.loader)};
}

DiskEvent run(const ReadSnapshot& job, storage::SnapshotStore& store) {
  SnapshotRead event{job.follower, job.id, {}, job.offset, Payload()};
  if (job.id) {
    event.id = *job.id;
  } else {
    const auto latest = store.latest();
    if (!latest) {
      event.bytes = Failure{latest.error()};
      return event;
    }
    if (!*latest) {
      event.bytes = storage::failure(Fault::not_found, "there is no snapshot to send");
      return event;
    }
    event.id = (*latest)->id;
  }

  auto bytes = store.read_raw(event.id, job.offset, limits::snapshot_chunk_bytes);
  if (bytes) {
    event.bytes = Payload(*std::move(bytes));
  } else {
    event.bytes = Failure{bytes.error()};
  }
  return event;
}

DiskEvent run(ReceiveSnapshot job, storage::SnapshotStore& store) {
  auto result = store.receive(job.chunk.id, job.chunk.offset, job.chunk.bytes.view());
  job.chunk.bytes = Payload();
  return SnapshotStored{std::move(job.chunk), std::move(result)};
}

}  // namespace

storage::Result<storage::SnapshotMeta> load_latest(storage::SnapshotStore& store,
                                                   StateMachine::Loader& loader) {
  auto latest = store.latest();
  if (!latest) return Failure{latest.error()};
  if (!*latest)
    return storage::failure(Fault::not_found, "no snapshot found: the data directory was never bootstrapped");
  auto reader = store.open((*latest)->id);
  if (!reader) return Failure{reader.error()};

  while (true) {
    auto chunk = (*reader)->next();
    if (!chunk) return Failure{chunk.error()};
    if (!*chunk) break;
    if (!loader.add_chunk(**chunk)) {
      return storage::failure(Fault::corrupt,
                              fmt::format("the snapshot at index {} has valid checksums but cannot be "
                                          "decoded: it was written by another program",
                                          (*latest)->id.position.index.value()));
    }
  }

  if (auto error = loader.error()) return storage::failure(Fault::failed, *std::move(error));
  return **std::move(latest);
}

DiskEvent execute(std::vector<LogJob>& jobs, storage::LogStore& store) {
  VOW_CHECK(!jobs.empty(), "no log jobs to execute");

  std::vector<storage::LogWrite> batch;
  batch.reserve(jobs.size());
  bool all_empty = true;
  for (LogJob& job : jobs) {
    all_empty = all_empty && is_empty(job.write);
    batch.push_back(std::move(job.write));
  }

  // Skip the disk if all writes are empty. They are only barriers, and the writes that they wait for are
  // already durable.
  const storage::Result<void> written = all_empty ? storage::Result<void>() : store.write(batch);
  if (written || (VOW_INJECTED_BUG(failed_write_acknowledged) && written.error().fault == Fault::failed)) {
    const LogWritten event{jobs.back().seq};
    jobs.clear();
    return event;
  }
  if (written.error().fault != Fault::no_space) return DiskFailed{written.error()};

  // A full disk has changed nothing, so the jobs get their writes back for a retry.
  for (std::size_t i = 0; i < jobs.size(); ++i) jobs[i].write = std::move(batch[i]);
  return LogFull{written.error().message};
}

DiskEvent execute(SnapshotJob job, storage::SnapshotStore& store) {
  return std::visit([&](auto& item) { return run(std::move(item), store); }, job);
}

}  // namespace vow::node
