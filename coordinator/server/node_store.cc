#include "coordinator/server/node_store.h"

#include <filesystem>

#include <fmt/format.h>

#include "coordinator/node/boot.h"
#include "coordinator/node/version_check.h"
#include "coordinator/server/supported_version.h"
#include "storage/raft_snapshot/snapshot_names.h"
#include "storage/raft_snapshot/snapshot_scan.h"

namespace vow::server {
namespace {

using storage::Fault;
using storage::PosixDisk;

// Large enough to make collisions within a cluster negligible, and small enough to type and to be exact in
// any JSON parser.
constexpr std::uint64_t max_node_id = (std::uint64_t{1} << 48) - 1;

// Creates a missing directory for its owner alone. An existing one, such as a mounted volume, keeps its mode.
storage::Result<std::unique_ptr<PosixDisk>> open_directory(const std::string& path) {
  std::error_code error;
  const bool is_new = std::filesystem::create_directories(path, error);
  if (is_new) std::filesystem::permissions(path, std::filesystem::perms::owner_all, error);
  if (error) {
    return storage::failure(Fault::failed,
                            fmt::format("cannot create directory {}: {}", path, error.message()));
  }
  return PosixDisk::open_directory(path);
}

// Removes the leftovers of an interrupted start.
storage::Result<void> remove_all_files(storage::Disk& disk) {
  const auto names = disk.list();
  if (!names) return Failure{names.error()};
  for (const std::string& name : *names) {
    if (auto removed = disk.remove(name); !removed) return removed;
  }
  return disk.sync_directory();
}

storage::Result<void> check_supported(std::uint32_t version) {
  return node::check_version("the data directory", version, supported_version());
}

// The next two functions reject a store of a newer cluster version or format without opening it, because
// opening repairs and removes files. They skip other unreadable data, which opening reports with a better
// diagnosis.
storage::Result<void> check_snapshot_versions(storage::Disk& disk) {
  const auto names = disk.list();
  if (!names) return {};

  for (const std::string& name : *names) {
    if (!storage::snapshot_names::parse_installed(name)) continue;
    const auto file = disk.open(name, storage::Disk::OpenMode::existing);
    if (!file) continue;
    const auto scan = storage::SnapshotScan::begin(**file, name);
    if (!scan && scan.error().fault == Fault::wrong_version) return Failure{scan.error()};
    if (!scan) continue;

    const std::uint32_t version = node::version_of_configuration(scan->configuration());
    if (auto supported = check_supported(version); !supported) return supported;
  }
  return {};
}

// Includes entries that are not known to be committed, because the leader may have committed them.
storage::Result<void> check_log_versions(const storage::LogLocation& location) {
  const auto exists = storage::log_files_exist(location.disk);
  if (!exists || !*exists) return {};
  const auto connection = storage::connect_to_log(location);
  if (!connection) return {};

  const auto state = storage::load_state(**connection);
  if (!state && state.error().fault == Fault::wrong_version) return Failure{state.error()};
  auto runs = storage::RunTable::open(**connection);
  if (!state || !runs) return {};

  runs->seek(state->base.index.next());
  while (true) {
    const auto run = runs->next();
    if (!run || !*run) return {};

    const std::uint32_t version = node::version_of_entries(storage::decode_entries(**run));
    if (auto supported = check_supported(version); !supported) return supported;
  }
}

}  // namespace

storage::Result<std::unique_ptr<NodeStore>> NodeStore::open(const std::string& directory, Random random) {
  std::unique_ptr<NodeStore> store(new NodeStore);
  store->directory_ = directory;
  for (const auto& [disk, path] :
       {std::pair(&store->disk_, directory), std::pair(&store->log_disk_, directory + "/log"),
        std::pair(&store->snapshot_disk_, directory + "/snapshots")}) {
    auto opened = open_directory(path);
    if (!opened) return Failure{opened.error()};
    *disk = *std::move(opened);
  }

  const auto known = load_identity(*store->disk_);
  if (!known) return Failure{known.error()};
  if (*known) {
    store->identity_ = **known;
    return store;
  }

  // Create an identity only if there is no log. A log belongs to one node ID, and its votes and
  // acknowledgements must not count for another.
  const auto has_log = storage::log_files_exist(*store->log_disk_);
  if (!has_log) return Failure{has_log.error()};
  if (*has_log) {
    return storage::corruption(
        fmt::format("{0}/log contains a log, but the identity file {0}/node is missing", directory));
  }

  store->identity_.node = NodeId(random.between(1, max_node_id));
  if (auto saved = save_identity(*store->disk_, store->identity_); !saved) return Failure{saved.error()};
  return store;
}

storage::Result<bool> NodeStore::has_files() {
  for (storage::PosixDisk* disk : {log_disk_.get(), snapshot_disk_.get()}) {
    const auto names = disk->list();
    if (!names) return Failure{names.error()};
    if (!names->empty()) return true;
  }
  return false;
}

storage::Result<void> NodeStore::init_cluster(std::uint32_t cluster_id, std::uint32_t incarnation,
                                              node::StateMachine& machine,
                                              const raft::Configuration& configuration,
                                              storage::LogPosition start) {
  VOW_CHECK(!has_cluster(), "node {} already belongs to cluster {}", identity_.node.value(),
            identity_.cluster_id);

  for (storage::PosixDisk* disk : {log_disk_.get(), snapshot_disk_.get()}) {
    if (auto cleared = remove_all_files(*disk); !cleared) return cleared;
  }

  auto snapshots = storage::FileSnapshotStore::open_on(*snapshot_disk_);
  if (!snapshots) return Failure{snapshots.error()};
  if (auto bootstrapped = node::bootstrap(**snapshots, machine, configuration, start); !bootstrapped)
    return bootstrapped;
  const storage::Identity identity{ClusterId(cluster_id), identity_.node};
  if (auto created = storage::SqliteLogStore::create(log_location(), identity); !created) return created;

  // The identity file comes last: until it names the cluster, a restart repeats the initialization.
  NodeIdentity member = identity_;
  member.cluster_id = cluster_id;
  member.incarnation = incarnation;
  if (auto saved = save_identity(*disk_, member); !saved) return saved;
  identity_ = member;
  return {};
}

storage::Result<std::unique_ptr<storage::Disk>> NodeStore::open_history() const {
  auto opened = open_directory(directory_ + "/history");
  if (!opened) return Failure{opened.error()};
  return std::unique_ptr<storage::Disk>(*std::move(opened));
}

storage::Result<void> NodeStore::open_log() {
  VOW_CHECK(has_cluster(), "node {} has no cluster yet", identity_.node.value());
  if (auto supported = check_snapshot_versions(*snapshot_disk_); !supported) return supported;
  if (auto supported = check_log_versions(log_location()); !supported) return supported;

  auto snapshots = storage::FileSnapshotStore::open_on(*snapshot_disk_);
  if (!snapshots) return Failure{snapshots.error()};
  auto log = storage::SqliteLogStore::open(log_location(), {ClusterId(identity_.cluster_id), identity_.node});
  if (!log) return Failure{log.error()};

  snapshots_ = *std::move(snapshots);
  log_ = *std::move(log);
  return {};
}

}  // namespace vow::server
