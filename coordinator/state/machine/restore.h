// The records of backups, of a restore, and of the recovery mode that follows it (docs/protocol.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/ids.h"

namespace vow::machine {

// The command that records a successful backup.
struct RecordBackup {
  std::uint64_t timestamp_ms = 0;

  bool operator==(const RecordBackup&) const = default;
};

// The parameters of a restore. It is applied offline, to a state that no log continues.
struct Restore {
  static constexpr std::uint32_t max_incarnation = (1u << 24) - 1;

  std::uint64_t timestamp_ms = 0;  // by the clock of the restoring machine
  std::uint32_t incarnation = 0;   // random
  NodeId node;                     // the only voter
  std::string peer_address;
  std::uint64_t min_token = 0;  // all later fencing tokens are higher
  std::string operator_name;
  std::string reason;
  std::vector<std::string> resources{};  // for RestoreInfo
};

// The latest restore. All fields are zero if the cluster was never restored.
struct RestoreInfo {
  std::uint64_t restored_ms = 0;
  std::uint64_t backup_ms = 0;  // the replicated time of the backup; 0 if the state was empty
  std::string operator_name;
  std::string reason;
  bool is_recovering = false;  // recovery mode: no lock is granted
  // The resources that the backup names. Its decisions are soon compacted, which drops their names.
  std::vector<std::string> resources{};

  bool operator==(const RestoreInfo&) const = default;
};

// The command that leaves recovery mode.
struct FinishRecovery {
  std::uint64_t timestamp_ms = 0;

  bool operator==(const FinishRecovery&) const = default;
};

}  // namespace vow::machine
