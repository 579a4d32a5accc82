#include "common/process/config_file.h"

#include <algorithm>
#include <map>
#include <optional>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <toml++/toml.h>

#include "common/errors/codes.h"

namespace vow::config {
namespace {

using TomlLeaves = std::multimap<toml::source_index, std::pair<std::string, const toml::node*>>;  // by line

void collect_leaves(const toml::table& table, const std::string& prefix, TomlLeaves& leaves) {
  for (const auto& [name, node] : table) {
    const std::string key = prefix + std::string(name.str());
    if (node.is_table()) {
      collect_leaves(*node.as_table(), key + ".", leaves);
    } else if (node.is_array_of_tables()) {
      std::size_t number = 0;
      for (const toml::node& element : *node.as_array()) {
        collect_leaves(*element.as_table(), fmt::format("{}[{}].", key, ++number), leaves);
      }
    } else {
      leaves.emplace(node.source().begin.line, std::pair(key, &node));
    }
  }
}

// Returns the value as a flag would give it, or nothing if no setting has its type.
std::optional<std::string> flag_value(const toml::node& node) {
  if (const auto* integer = node.as_integer()) return std::to_string(integer->get());
  if (const auto* boolean = node.as_boolean()) return boolean->get() ? "true" : "false";
  if (!node.is_array()) return node.value_exact<std::string>();

  std::vector<std::string> elements;
  for (const toml::node& element : *node.as_array()) {
    if (!element.is_string()) return std::nullopt;
    elements.push_back(element.as_string()->get());
  }
  return fmt::format("{}", fmt::join(elements, ","));
}

}  // namespace

ParsedSettings parse_config_file(std::string_view text, std::string_view path) {
  ParsedSettings parsed;
  toml::table root;
  try {
    root = toml::parse(text);
  } catch (const toml::parse_error& error) {
    parsed.errors.push_back(
        {"invalid TOML", fmt::format("{}:{}", path, error.source().begin.line),
         std::string(error.description()),
         R"(Set each key once and quote strings, as in `client.listen = "127.0.0.1:7400"`.)",
         codes::invalid_configuration});
  }

  TomlLeaves leaves;
  collect_leaves(root, "", leaves);
  for (const auto& [line, leaf] : leaves) {
    const auto& [key, node] = leaf;
    const std::string origin = fmt::format("{}:{}", path, line);
    const auto value = flag_value(*node);

    // TOML distinguishes `a.b` from `"a.b"`, but both name the same setting.
    const auto earlier = std::ranges::find(parsed.settings, key, &RawSetting::key);
    if (!value) {
      parsed.errors.push_back({fmt::format("{} has an unsupported type", key), origin, "",
                               "Use a string, an integer, a boolean or an array of strings.",
                               codes::invalid_configuration});
    } else if (earlier != parsed.settings.end()) {
      parsed.errors.push_back({fmt::format("{} is set twice", key), origin,
                               fmt::format("it was first set at {}", earlier->origin), "Remove one of them.",
                               codes::invalid_configuration});
    } else {
      parsed.settings.push_back({key, *value, origin});
    }
  }
  return parsed;
}

std::string toml_string(const std::string& text) {
  const toml::value<std::string> value(text);
  std::ostringstream out;
  out << toml::toml_formatter(value, toml::format_flags::allow_unicode_strings);
  return out.str();
}

}  // namespace vow::config
