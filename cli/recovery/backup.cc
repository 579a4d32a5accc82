// vow backup save|verify|restore
#include "coordinator/server/backup.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <memory>
#include <sstream>

#include <Poco/Base64Decoder.h>
#include <fcntl.h>
#include <fmt/chrono.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "cli/commands/config_flags.h"
#include "cli/format/table.h"
#include "cli/format/time.h"
#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "storage/disk/posix_file.h"

namespace vow::cli {
namespace {

namespace fs = std::filesystem;
using server::Backup;

// The replicated time advances every minute while the cluster has a leader.
constexpr std::int64_t stale_after_ms = 300'000;
constexpr std::string_view backup_suffix = ".backup";

struct BackupFlags {
  std::string path;
  std::size_t keep = 0;
  bool local = false;
  bool empty = false;
  std::uint32_t cluster_id = 0;
  std::uint64_t min_token = 0;
  ConfigFlags config;
};

template <class T>
T value_or_fail(storage::Result<T> result, const std::string& action, const std::string& path,
                const char* remedy, const char* code) {
  if (!result) {
    throw CommandFailed({"cannot " + action, path, sanitize(result.error().message), remedy, code});
  }
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

Backup checked_backup(storage::Result<Backup> loaded, const BackupFlags& flags) {
  if (!loaded && loaded.error().fault == storage::Fault::wrong_version) {
    throw CommandFailed({"cannot use the backup", flags.path, sanitize(loaded.error().message),
                         "Nothing was changed. Use the release that wrote it.",
                         codes::data_from_a_newer_version});
  }
  Backup backup = value_or_fail(std::move(loaded), "use the backup", flags.path,
                                "Nothing was changed. Use another backup.", codes::unusable_backup);

  const std::uint32_t found = backup.state().decisions().cluster_id();
  if (flags.cluster_id == 0 || flags.cluster_id == found) return backup;
  throw CommandFailed({"cannot use the backup", flags.path,
                       fmt::format("it belongs to cluster {}, not to cluster {}", found, flags.cluster_id),
                       "Nothing was changed. Use a backup of that cluster.", codes::unusable_backup});
}

std::int64_t state_time_ms(const machine::Machine& state) {
  return static_cast<std::int64_t>(state.decisions().time_ms());
}

JsonObject backup_json(const std::string& path, const machine::Machine& state) {
  return json_object({{"path", path},
                      {"cluster_id", state.decisions().cluster_id()},
                      {"index", state.applied().index.value()},
                      {"term", state.applied().term.value()},
                      {"time_ms", state_time_ms(state)}});
}

std::string describe_backup(const machine::Machine& state) {
  return fmt::format(
      "cluster {} at log index {}, {}", state.decisions().cluster_id(), state.applied().index.value(),
      state_time_ms(state) == 0 ? "which records no transaction" : "as of " + ago(state_time_ms(state)));
}

// A file that is removed unless it has been given its final name. A backup contains the hashes of tokens and
// the inputs of sagas, so only its owner may read it.
class Download {
 public:
  explicit Download(const fs::path& directory)
      : directory_(directory), path_((directory / ".vow-download-XXXXXX").string()) {
    const int descriptor = ::mkostemp(path_.data(), O_CLOEXEC);
    if (descriptor < 0) check(storage::posix_failure("create", path_, errno));
    file_.emplace(descriptor, path_);
  }
  ~Download() { ::unlink(path_.c_str()); }
  Download(const Download&) = delete;
  Download& operator=(const Download&) = delete;

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] std::int64_t size() const { return size_; }
  void append(std::string_view bytes) {
    check(file_->write(static_cast<std::uint64_t>(size_), bytes));
    size_ += std::ssize(bytes);
  }
  void install(const fs::path& target) {
    check(file_->sync());

    std::error_code ignored;
    if (fs::exists(target, ignored)) check(storage::posix_failure("create", target, EEXIST));
    if (::rename(path_.c_str(), target.c_str()) != 0) check(storage::posix_failure("create", target, errno));

    // The new name is durable only after the directory is synced.
    const int descriptor = ::open(directory_.c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) check(storage::posix_failure("open", directory_, errno));
    check(storage::PosixFile(descriptor, directory_).sync());
  }

 private:
  void check(storage::Result<void> result) const {
    value_or_fail(std::move(result), "write the backup", directory_,
                  "Choose a new file name in a writable directory with free space.",
                  codes::cannot_write_the_destination);
  }

  const fs::path directory_;
  std::string path_;
  std::optional<storage::PosixFile> file_;
  std::int64_t size_ = 0;
};

void download_backup(const Context& context, bool local, Download& file) {
  const std::string error_prefix = "cannot save a backup";
  const Client client = context.client();
  wire::SaveSnapshotRequest save;
  save.operator_name = operator_identity();
  const auto saved = client.call_nodes({}, error_prefix, calls::save_snapshot, save, local ? "self" : "");

  // The snapshot exists only on the member that saved it, so every part is read from there.
  wire::ReadSnapshotRequest read;
  read.snapshot = saved->snapshot;
  while (file.size() < saved->size_bytes) {
    read.offset = file.size();
    const auto part = client.call_nodes({saved.node}, error_prefix, calls::read_snapshot, read, saved->node);

    std::istringstream encoded(part->data);
    Poco::Base64Decoder decoder(encoded);
    const std::string bytes(std::istreambuf_iterator<char>(decoder), {});
    if (bytes.empty()) {
      throw CommandFailed(
          {error_prefix, to_string(saved.node), "the node sent no data", "", codes::invalid_response});
    }
    file.append(bytes);
  }
}

// Removes all but the `keep` newest files whose names were generated with this prefix. Returns their number.
std::size_t prune_backups(const fs::path& directory, const std::string& prefix, std::size_t keep) {
  std::vector<fs::path> backups;
  std::error_code error;
  for (const fs::directory_entry& entry : fs::directory_iterator(directory, error)) {
    const std::string file_name = entry.path().filename();
    if (file_name.starts_with(prefix) && file_name.ends_with(backup_suffix)) backups.push_back(entry.path());
  }

  // The names contain the time, so they sort by age.
  std::ranges::sort(backups, std::greater());
  std::size_t removed = 0;
  for (std::size_t i = keep; i < backups.size(); ++i) {
    const bool is_removed = fs::remove(backups[i], error);
    if (is_removed) ++removed;
  }
  return removed;
}

// Records the backup in the cluster, which monitors its age. Returns false after reporting a failure.
bool record_backup(const Context& context, const fs::path& file) {
  wire::RecordBackupRequest request;
  request.operator_name = operator_identity();
  request.reason = ("saved " + file.string()).substr(0, 1'024);

  try {
    (void)context.client().call("cannot record the backup", calls::record_backup, request);
    return true;
  } catch (const CommandFailed& failure) {
    context.report({"the backup was saved, but not recorded in the cluster", file, failure.diagnostic().cause,
                    "The file is usable. See `vow status`, and save another backup.",
                    codes::backup_does_not_count_as_recent});
    return false;
  }
}

Exit save_backup(const Context& context, const BackupFlags& flags) {
  std::error_code ignored;
  const bool is_directory = fs::is_directory(flags.path, ignored);
  if (flags.keep > 0 && !is_directory) {
    throw CommandFailed({"--keep needs a directory", flags.path, "", "Create the directory first.",
                         codes::invalid_arguments});
  }

  // Download and check the backup before it gets its final name, so that a failure leaves no broken backup.
  Download file(is_directory ? fs::path(flags.path) : fs::absolute(flags.path).parent_path());
  download_backup(context, flags.local, file);
  const Backup backup = checked_backup(Backup::load_header(file.path()), flags);
  const machine::Machine& state = backup.state();

  const std::string prefix = fmt::format("vow-{}-", state.decisions().cluster_id());
  const std::int64_t saved_ms = now_ms();
  fs::path target = flags.path;
  if (is_directory) {
    target /= fmt::format("{}{:%Y%m%dT%H%M%S}.{:03}Z{}", prefix, fmt::gmtime(saved_ms / 1'000),
                          saved_ms % 1'000, backup_suffix);
  }
  file.install(target);
  std::string text =
      fmt::format("Saved {} ({} bytes): {}.\n", target.string(), file.size(), describe_backup(state));

  // Prune the older backups, unless this one is stale. They may then have more recent contents than it has.
  const bool is_stale = state_time_ms(state) != 0 && saved_ms - state_time_ms(state) > stale_after_ms;
  if (flags.keep > 0 && !is_stale) {
    const std::size_t removed = prune_backups(flags.path, prefix, flags.keep);
    if (removed > 0) text += fmt::format("Older backups removed: {}.\n", removed);
  }

  context.print(backup_json(target, state), text);
  if (is_stale) {
    context.report({"the backup is stale", target, "its node has been without a leader, or a clock is wrong",
                    "No older backup was removed. See `vow status`.",
                    codes::backup_does_not_count_as_recent});
    return Exit::degraded;
  }

  // A local backup may come from a node that lags behind, and must work without a leader.
  if (flags.local) return Exit::ok;
  return record_backup(context, target) ? Exit::ok : Exit::degraded;
}

Exit verify_backup(const Context& context, const BackupFlags& flags) {
  const Backup backup = checked_backup(Backup::load(flags.path), flags);
  const machine::Machine& state = backup.state();

  JsonObject json = backup_json(flags.path, state);
  json.set("decisions", state.decisions().size());
  json.set("sagas", state.sagas().size());
  if (const auto digest = backup.digest()) {
    json.set("digest", fmt::format("{:016x}", *digest));
    json.set("reencoded_digest", fmt::format("{:016x}", backup.reencoded_digest()));
  }

  context.print(json, fmt::format("{} is intact: {}.\nDecisions: {} ({} unfinished). Running sagas: {}.\n",
                                  flags.path, describe_backup(state), state.decisions().size(),
                                  state.decisions().unfinished(), state.sagas().size()));
  return Exit::ok;
}

Backup restore_source(const BackupFlags& flags, const server::ServeConfig& config) {
  if (!flags.empty && flags.path.empty()) {
    throw CommandFailed({"pass --from or --empty", "", "",
                         "Use --empty only if no backup and no data directory is left.",
                         codes::invalid_arguments});
  }
  if (!flags.empty) return checked_backup(Backup::load(flags.path), flags);

  if (flags.cluster_id == 0) {
    throw CommandFailed({"--empty needs the --cluster-id of the lost cluster", "", "",
                         "`vow doctor --orphans` shows the cluster of each prepared branch.",
                         codes::invalid_arguments});
  }
  return Backup::empty(flags.cluster_id, config, static_cast<std::uint64_t>(now_ms()));
}

std::string describe_empty_state(std::uint32_t cluster_id) {
  return fmt::format(
      "Restored an empty state for cluster {}. Every earlier transaction is in doubt, and the sagas,\n"
      "idempotency keys, locks, grants and tokens are lost. The only admins are those in auth.admins.\n"
      "Warning: a backup or an old data directory keeps more, even if it is old. If one exists, do not\n"
      "start this node; restore with --from to another empty directory instead.\n",
      cluster_id);
}

Exit restore_backup(const Context& context, const BackupFlags& flags) {
  context.require_reason("restore a backup");
  const server::ServeConfig config = effective_config(context, flags.config).config;
  if (config.node.data.empty()) {
    throw CommandFailed({"node.data is not set", "", "a restore needs an empty data directory",
                         "Pass the configuration with which the restored node will start.",
                         codes::invalid_configuration});
  }

  // Describe the backup first, because the restore changes its state.
  Backup backup = restore_source(flags, config);
  JsonObject json = backup_json(flags.path, backup.state());
  std::string text = flags.empty ? describe_empty_state(flags.cluster_id)
                                 : fmt::format("Restored {}.\n", describe_backup(backup.state()));

  // Write the data directory of the restored node.
  machine::Restore restore;
  restore.timestamp_ms = static_cast<std::uint64_t>(now_ms());
  restore.peer_address = config.peer.advertise.port == 0 ? "" : to_string(config.peer.advertise);
  restore.min_token = flags.min_token;
  restore.operator_name = operator_identity();
  restore.reason = context.reason.substr(0, 1'024);
  const NodeId node =
      value_or_fail(backup.restore_to(config.node.data, std::move(restore)), "restore to the data directory",
                    config.node.data, "Stop its node, and restore to an empty directory.",
                    codes::cannot_write_the_destination);

  // Report the result and the operator's next steps.
  json.set("node", to_string(node));
  json.set("skipped_entries", backup.skipped_entries());
  if (backup.skipped_entries() > 0) {
    text += fmt::format("Log entries left out because they are not known to be committed: {}.\n",
                        backup.skipped_entries());
  }
  context.print(json,
                text + fmt::format("{} now holds node {}, the only voter. Next:\n"
                                   "  1. Make sure that no old member can ever start again.\n"
                                   "  2. Start this node, and then the others with empty data directories.\n"
                                   "  3. {} `vow recover status`.\n",
                                   config.node.data, node.value(),
                                   flags.empty ? "Set the grants again, and run" : "Run"));
  return Exit::ok;
}

}  // namespace

void add_backup(CLI::App& app, Context& context) {
  CLI::App* group = add_group(app, "backup", "Save, verify and restore backups of the coordinator");
  const auto flags = std::make_shared<BackupFlags>();
  const auto add_command = subcommand_adder(*group, context, flags);

  CLI::App* save =
      add_command("save", "Download a backup of the replicated state (exit 2 if stale or not recorded)",
                  "vow backup save /backups --keep 48", save_backup);
  save->add_option("path", flags->path, "New file, or a directory in which a name is generated")
      ->required()
      ->option_text("PATH");
  save->add_option("--keep", flags->keep,
                   "Then remove all but the N newest backups of this cluster from the directory")
      ->option_text("N");
  save->add_flag("--local", flags->local,
                 "Use the node that receives the request, and do not record the backup");

  CLI::App* verify = add_command("verify", "Check that a backup is intact and can be restored",
                                 "vow backup verify /backups/latest.backup", verify_backup);
  verify->add_option("path", flags->path, "Backup file, or the data directory of a stopped node")
      ->required()
      ->option_text("PATH");

  CLI::App* restore = as_admin_action(
      add_command("restore",
                  "Restore a backup to an empty data directory, after all old members have been stopped",
                  "vow backup restore --config /etc/vow/vow.toml --from latest.backup --reason 'site lost'",
                  restore_backup),
      context);
  CLI::Option* from = restore->add_option(
      "--from", flags->path, "Backup file, or the data directory of a stopped member or standby");
  from->option_text("PATH");
  restore
      ->add_flag("--empty", flags->empty,
                 "Restore an empty state under --cluster-id; only if no backup exists")
      ->excludes(from);
  restore->add_option("--min-token", flags->min_token, "Make all later fencing tokens higher than this")
      ->check(CLI::Range(std::uint64_t{0}, std::uint64_t{1} << 52))
      ->option_text("TOKEN");
  add_config_flags(*restore, flags->config);

  for (CLI::App* subcommand : {save, verify, restore}) {
    subcommand
        ->add_option("--cluster-id", flags->cluster_id, "Fail unless the backup belongs to this cluster")
        ->option_text("ID");
  }
}

}  // namespace vow::cli
