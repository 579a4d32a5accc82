// Reads the members of a JSON object in a saga definition, and collects errors with their locations.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/json/text.h"

namespace vow::sagas {

// The destructor reports the members that were not read. Except in get_any(), a null member counts as absent.
class ObjectReader {
 public:
  ObjectReader(const json::Text& source, std::string location, std::vector<std::string>& errors)
      : members_(source.members()), location_(std::move(location)), errors_(errors) {}
  // Reads `source`, the member `name` of the parent.
  ObjectReader(const json::Text& source, const ObjectReader& parent, std::string_view name);
  ~ObjectReader();
  ObjectReader(const ObjectReader&) = delete;
  ObjectReader& operator=(const ObjectReader&) = delete;

  // `name` must outlive the reader.
  std::optional<json::Text> get_any(std::string_view name);
  std::optional<json::Text> get(std::string_view name);
  // `expected` describes the type for the error message.
  std::optional<json::Text> get(std::string_view name, json::Text::Type type, std::string_view expected);
  std::optional<std::string> get_string(std::string_view name);
  // `expected` describes the list.
  std::optional<std::vector<std::string>> get_strings(std::string_view name, std::string_view expected,
                                                      std::size_t max_count);
  std::optional<std::uint64_t> get_duration_ms(std::string_view name);
  // Returns the member as compact JSON, or an empty string if it is absent.
  std::string get_json(std::string_view name);

  // Converts `value`, the member `name`.
  std::optional<std::uint64_t> to_duration_ms(std::string_view name, const json::Text& value);
  void add_error(std::string_view message);
  // Adds the error that the member must be `expected`.
  void add_type_error(std::string_view name, std::string_view expected);

 private:
  const std::vector<std::pair<std::string, json::Text>> members_;
  const std::string location_;
  std::vector<std::string>& errors_;
  std::vector<std::string_view> known_;
};

}  // namespace vow::sagas
