// Reads the JSON that the command line prints or sends. A missing member throws, which fails the test.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/format/json.h"

namespace vow::cli {

struct Json {
  json::Object object;

  static Json parse(const std::string& text) { return {parse_json(text)}; }
  [[nodiscard]] std::string text(const char* name) const { return object->get(name).extract<std::string>(); }
  [[nodiscard]] bool boolean(const char* name) const { return object->get(name).extract<bool>(); }
  [[nodiscard]] std::uint64_t number(const char* name) const { return object->getValue<std::uint64_t>(name); }
  [[nodiscard]] std::vector<Json> list(const char* name) const {
    const json::Array array = object->getArray(name);
    std::vector<Json> items;
    for (const json::Value& item : *array) items.push_back({item.extract<json::Object>()});
    return items;
  }
};

}  // namespace vow::cli
