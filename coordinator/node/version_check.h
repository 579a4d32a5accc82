// Rejects replicated data of a cluster version that this binary does not support (docs/reference/compatibility.md).
//
// Every record of a version follows the configuration that announces the version, so it is sufficient to
// check the configurations in snapshots and log entries.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "storage/entry.h"
#include "storage/error.h"

namespace vow::node {

// Returns the version of an encoded configuration, even if the rest has a newer format, or 0 if it is
// truncated.
[[nodiscard]] std::uint32_t version_of_configuration(std::string_view encoded);
// Returns the highest version of the configurations among the entries, or 0 if there is none.
[[nodiscard]] std::uint32_t version_of_entries(std::span<const storage::Entry> entries);
// Returns the version of the snapshot whose file starts with these bytes, or 0 unless they hold an intact
// header.
[[nodiscard]] std::uint32_t version_of_snapshot(std::string_view start);

// Returns Fault::wrong_version if `found` is above `supported`. `subject` names the data, such as "the
// backup".
[[nodiscard]] storage::Result<void> check_version(std::string_view subject, std::uint32_t found,
                                                  std::uint32_t supported);

}  // namespace vow::node
