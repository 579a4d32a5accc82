#include "coordinator/cli/docs_generator.h"

#include <fmt/format.h>

#include "coordinator/cli/config/config_keys.h"
#include "coordinator/cli/errors/catalog.h"

namespace vow::cli {

std::string configuration_reference() {
  std::string page;
  std::string_view section;
  for (const Key& key : config_keys()) {
    const std::string_view key_section = key.name.substr(0, key.name.find('.'));
    if (key_section != section) {
      section = key_section;
      page += fmt::format("\n### {}\n\n| Key | Default | Allowed values | Description |\n|---|---|---|---|\n",
                          key_section);
    }
    const std::string default_value = key.default_value.empty() ? "" : fmt::format("`{}`", key.default_value);
    page += fmt::format("| `{}` | {} | {} | {} |\n", key.name, default_value, allowed_values(key), key.help);
  }
  return page;
}

std::string errors_reference() {
  std::string page;
  std::string_view chapter;
  for (const Explanation& entry : explanations()) {
    if (entry.chapter != chapter) {
      chapter = entry.chapter;
      page += fmt::format("\n## {}\n", chapter);
    }
    page += fmt::format("\n### {} {}\n\n{}\n\n**Cause.** {}\n\n**Remedy.** {}\n", entry.code, entry.name,
                        entry.summary, entry.cause, entry.full_remedy());
  }
  return page;
}

}  // namespace vow::cli
