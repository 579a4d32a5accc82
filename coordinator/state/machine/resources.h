// The resources that outlive a leader's memory (docs/protocol.md, "Remembered resources").
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

namespace vow::machine {

// The cluster version that introduced the records below.
inline constexpr std::uint32_t remembered_resources_version = 2;
// Bounds the table, which every snapshot copies on the event loop.
inline constexpr std::size_t max_remembered_resources = 4'096;

// As a command, it replaces the previous record of that name.
struct RememberedResource {
  std::string name{};
  std::string principal{};    // that is charged for the record
  std::int64_t table_id = 0;  // 0 if no scan has reported one
  bool is_active = false;     // it has been served, and may have prepared branches
  bool is_pinned = false;     // an agent relies on the table ID, so the record stays until it is retired
  bool has_unidentified_service = false;  // no table ID has arrived since a service started or failed
  bool is_confirmed = false;              // a service has reported a table ID
  // The findings that no scan would raise again, because their branches are in another database.
  bool has_table_change = false;
  bool has_misplaced_vote = false;
  bool operator==(const RememberedResource&) const = default;
};

struct ForgetResource {
  std::string name;
  bool operator==(const ForgetResource&) const = default;
};

using RememberedResources = std::map<std::string, RememberedResource>;  // by name

}  // namespace vow::machine
