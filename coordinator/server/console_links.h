// The setting http.consoles: links to the consoles of other clusters, as comma-separated ID=URL.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/base/strings.h"

namespace vow::server {

// Browsers follow these links, so other schemes could run scripts. The console appends a fragment, and shows
// the URL to every viewer, so a URL has no fragment, query or credentials.
[[nodiscard]] inline bool is_console_url(std::string_view url) {
  if (!url.starts_with("http://") && !url.starts_with("https://")) return false;
  const std::string_view rest = url.substr(url.find("//") + 2);
  return rest.find_first_of("/:") != 0 && !rest.empty() && is_printable(rest) &&
         rest.find_first_of(" #?@\\") == std::string_view::npos;
}

// Returns the URLs by cluster ID, or the cause of the error.
[[nodiscard]] inline Result<std::map<std::uint32_t, std::string>, std::string> parse_console_links(
    std::string_view text) {
  std::map<std::uint32_t, std::string> urls;
  if (text.empty()) return urls;

  for (const std::string_view link : split_at(text, ',')) {
    const std::size_t equals = link.find('=');
    const std::uint64_t id = parse_number(trim_blanks(link.substr(0, equals))).value_or(0);
    if (equals == std::string_view::npos || id == 0 || id > UINT32_MAX)
      return Failure{std::string("each link must begin with a cluster ID and '='")};

    const std::string_view url = trim_blanks(link.substr(equals + 1));
    if (!is_console_url(url)) {
      return Failure{"the link to cluster " + std::to_string(id) +
                     " must be an http or https URL without credentials, query or fragment"};
    }

    const bool is_new = urls.emplace(static_cast<std::uint32_t>(id), url).second;
    if (!is_new) return Failure{"cluster " + std::to_string(id) + " is listed twice"};
  }
  return urls;
}

}  // namespace vow::server
