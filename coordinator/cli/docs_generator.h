// Generates the reference sections of docs/configuration.md and docs/errors.md. A test checks that the pages
// are up to date.
#pragma once

#include <string>

namespace vow::cli {

[[nodiscard]] std::string configuration_reference();
[[nodiscard]] std::string errors_reference();

}  // namespace vow::cli
