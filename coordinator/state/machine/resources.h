// The resources that outlive a leader's memory (docs/protocol.md, "Remembered resources").
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

namespace vow::machine {

// The cluster versions that introduced the records below, and their later fields.
inline constexpr std::uint32_t remembered_resources_version = 2;
inline constexpr std::uint32_t database_positions_version = 3;
// Bounds the table, which every snapshot copies on the event loop.
inline constexpr std::size_t max_remembered_resources = 4'096;

// The replicated part of services::KnownDatabase.
struct DatabaseRecord {
  std::int64_t table_id = 0;  // 0 if no process has reported one, and -1 if the service's database has none
  bool is_pinned = false;     // an agent relies on the table ID, so the record stays until it is retired
  bool has_service = false;   // a service has served the resource
  bool is_confirmed = false;  // a participant has reported the table ID, or an operator has adopted it
  bool has_misplaced_work = false;  // a participant has worked in another database

  // These need database_positions_version.
  std::uint64_t position = 0;
  bool is_restored = false;  // the database has gone back to `restored_position`
  std::uint64_t restored_position = 0;
  // The interval whose commits a database has lacked.
  std::uint64_t lost_after_ms = 0;
  std::uint64_t lost_before_ms = 0;

  [[nodiscard]] bool has_loss() const { return lost_before_ms != 0; }
  bool operator==(const DatabaseRecord&) const = default;
};

// As a command, it replaces the previous record of that name.
struct RememberedResource {
  std::string name{};
  std::string principal{};  // that is charged for the record
  bool is_active = false;   // it has been served, and may have prepared branches
  DatabaseRecord database{};
  bool has_table_change = false;  // release 0.2.0 writes this for some of `database.has_misplaced_work`
  std::string working_tables{};   // of gh-ost or Spirit; needs database_positions_version

  // Clears the fields that a cluster of this version cannot store.
  void limit_to_version(std::uint32_t version) {
    if (version >= database_positions_version) return;

    database = {.table_id = database.table_id,
                .is_pinned = database.is_pinned,
                .has_service = database.has_service,
                .is_confirmed = database.is_confirmed,
                .has_misplaced_work = database.has_misplaced_work};
    working_tables.clear();
  }
  bool operator==(const RememberedResource&) const = default;
};

struct ForgetResource {
  std::string name;
  bool operator==(const ForgetResource&) const = default;
};

using RememberedResources = std::map<std::string, RememberedResource>;  // by name

}  // namespace vow::machine
