#include "coordinator/server/backup.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <vector>

#include <fcntl.h>
#include <fmt/format.h>

#include "common/base/random.h"
#include "coordinator/node/version_check.h"
#include "coordinator/server/node_options.h"
#include "coordinator/server/node_store.h"
#include "coordinator/server/supported_version.h"
#include "storage/disk/posix_file.h"
#include "storage/raft_snapshot/snapshot_scan.h"

namespace vow::server {
namespace {

// The remedy for a member's corrupt store does not apply to a backup.
Failure<storage::Error> backup_error(storage::Error error) {
  error.message.resize(std::min(error.message.size(), error.message.find(storage::corruption_remedy)));
  return {std::move(error)};
}

std::uint64_t extend_digest(std::uint64_t digest, std::string_view chunk) {
  return storage::snapshot_format::stored_checksum(storage::snapshot_format::encode_chunk(chunk, digest));
}

std::vector<std::string> sorted_addresses(const std::vector<Endpoint>& endpoints) {
  std::vector<std::string> addresses;
  addresses.reserve(endpoints.size());
  for (const Endpoint& endpoint : endpoints) addresses.push_back(to_string(endpoint));
  std::ranges::sort(addresses);
  return addresses;
}

// Returns the resources of the retained decisions, and those of an earlier restore whose recovery is unfinished.
std::vector<std::string> named_resources(const machine::Machine& state) {
  constexpr std::size_t max_resources = 1'000;

  std::set<std::string> names;
  for (std::string& name : state.decisions().resources().all()) {
    if (!name.empty()) names.insert(std::move(name));
  }
  const machine::RestoreInfo& earlier = state.restore_info();
  if (earlier.is_recovering) names.insert(earlier.resources.begin(), earlier.resources.end());

  std::vector<std::string> resources(names.begin(), names.end());
  resources.resize(std::min(resources.size(), max_resources));
  return resources;
}

}  // namespace

storage::Result<Backup> Backup::load(const std::string& path) {
  Backup backup;
  std::error_code ignored;
  const bool is_directory = std::filesystem::is_directory(path, ignored);
  const auto read =
      is_directory ? backup.read_directory(path) : backup.read_file(path, /*header_only=*/false);
  if (!read) return backup_error(read.error());

  if (backup.state().decisions().cluster_id() == 0)
    return storage::failure(storage::Fault::not_found, "its node never received the state of a cluster");
  return backup;
}

storage::Result<Backup> Backup::load_header(const std::string& path) {
  Backup backup;
  if (const auto read = backup.read_file(path, /*header_only=*/true); !read)
    return backup_error(read.error());
  return backup;
}

Backup Backup::empty(std::uint32_t cluster_id, const ServeConfig& config, std::uint64_t now_ms) {
  const machine::DeclareMembers declared{.voters = sorted_addresses(config.cluster.initial),
                                         .standbys = sorted_addresses(config.cluster.standbys)};

  Backup backup;
  backup.replica_ = std::make_unique<services::Replica>(decision_options(config));
  backup.replica_->substitute_for_backup(cluster_id, now_ms, declared);
  backup.source_.configuration.version = supported_version();
  return backup;
}

storage::Result<void> Backup::read_file(const std::string& path, bool header_only) {
  const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return storage::posix_failure("open", path, errno);
  storage::PosixFile file(descriptor, path);

  auto scan = storage::SnapshotScan::begin(file, path);
  if (!scan) return Failure{scan.error()};
  const std::uint32_t version = node::version_of_configuration(scan->configuration());
  if (auto supported = node::check_version("the backup", version, supported_version()); !supported)
    return supported;

  const auto undecodable = storage::failure(
      storage::Fault::wrong_version,
      "its checksums are valid, but this version of Vow cannot decode it; use the version that wrote it");
  auto loader = replica_->begin_load();
  std::uint64_t chunks = 0;
  for (;; ++chunks) {
    const auto chunk = scan->next();
    if (!chunk) return Failure{chunk.error()};
    if (!*chunk) break;
    digest_ = extend_digest(digest_.value_or(0), **chunk);

    // The scan verifies the checksums of the chunks that are not decoded.
    if (header_only && chunks > 0) continue;
    if (!loader->add_chunk(**chunk)) return undecodable;
  }

  const auto configuration = raft::decode_configuration(scan->configuration());
  if (chunks == 0 || !configuration) return undecodable;

  source_ = {scan->log_position(), *configuration};
  replica_->adopt(std::move(loader));
  replica_->applied_to(source_.position);
  return {};
}

storage::Result<void> Backup::read_directory(const std::string& path) {
  const auto not_a_member =
      storage::failure(storage::Fault::not_found, "it is not the data directory of a cluster member");
  // Opening any other directory would initialize it.
  std::error_code ignored;
  if (!std::filesystem::exists(path + "/node", ignored)) return not_a_member;

  const auto store = NodeStore::open(path, Random(random_seed()));
  if (!store) return Failure{store.error()};
  if (!(*store)->has_cluster()) return not_a_member;
  if (auto opened = (*store)->open_log(); !opened) return opened;

  const auto replayed = node::replay_committed((*store)->log(), (*store)->snapshots(), *replica_);
  if (!replayed) return Failure{replayed.error()};
  source_ = *replayed;
  return {};
}

std::uint64_t Backup::reencoded_digest() const {
  const auto frozen = replica_->freeze();
  std::uint64_t digest = 0;
  while (const auto chunk = frozen->next_chunk()) digest = extend_digest(digest, *chunk);
  return digest;
}

storage::Result<NodeId> Backup::restore_to(const std::string& directory, machine::Restore restore) {
  Random random(random_seed());
  const auto store = NodeStore::open(directory, random.fork());
  if (!store) return Failure{store.error()};

  if ((*store)->has_cluster()) {
    return storage::failure(
        storage::Fault::wrong_identity,
        fmt::format("it already holds node {} of cluster {}, and a restore never deletes data",
                    (*store)->identity().node.value(), (*store)->identity().cluster_id));
  }
  const auto has_files = (*store)->has_files();
  if (!has_files) return Failure{has_files.error()};
  if (*has_files) {
    return storage::failure(storage::Fault::wrong_identity,
                            "log/ or snapshots/ is not empty, and a restore never deletes data");
  }

  // Choose an incarnation that the cluster has never had, so that clients and nodes can tell the restored
  // cluster from its earlier lives.
  restore.node = (*store)->identity().node;
  do {
    restore.incarnation = static_cast<std::uint32_t>(random.between(1, machine::Restore::max_incarnation));
  } while (std::ranges::count(state().decisions().incarnations(), restore.incarnation) > 0);

  // Apply the restore to the state in memory.
  restore.resources = named_resources(state());
  replica_->restore_from_backup(restore);

  // Write the directory, with this node as the only voter. Keep the cluster version, because the state may
  // already contain records of that version.
  raft::Configuration configuration;
  configuration.voters = {restore.node};
  configuration.version = source_.configuration.version;
  const auto initialized = (*store)->init_cluster(state().decisions().cluster_id(), restore.incarnation,
                                                  *replica_, configuration, state().applied());
  if (!initialized) return Failure{initialized.error()};
  return restore.node;
}

}  // namespace vow::server
