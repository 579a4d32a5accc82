// Command-line flags ("--name value", each with a default) and output helpers shared by all benchmarks.
#pragma once

#include <cstdlib>
#include <fstream>
#include <map>
#include <string>

#include <fmt/format.h>

namespace vow::bench {

// Prints the message and exits with status 2.
[[noreturn]] inline void fatal(const std::string& message) {
  fmt::print(stderr, "{}\n", message);
  std::exit(2);
}

class Flags {
 public:
  // `values` maps each flag's name, without dashes, to its default. Exits on an unknown or incomplete flag.
  Flags(int argc, char** argv, std::map<std::string, std::string> values) : values_(std::move(values)) {
    values_.emplace("json", "");
    for (int i = 1; i < argc; i += 2) {
      const std::string argument = argv[i];
      const auto it = values_.find(argument.starts_with("--") ? argument.substr(2) : "");
      if (it == values_.end()) fatal(fmt::format("unknown option {}; valid options: {}", argument, names()));
      if (i + 1 == argc) fatal(fmt::format("{} requires a value", argument));
      it->second = argv[i + 1];
    }
  }

  [[nodiscard]] std::string text(const std::string& name) const { return values_.at(name); }
  // Returns a positive integer flag.
  [[nodiscard]] std::size_t count(const std::string& name) const {
    const std::size_t value = std::strtoull(values_.at(name).c_str(), nullptr, 10);
    if (value == 0) fatal(fmt::format("--{} must be a positive integer", name));
    return value;
  }
  [[nodiscard]] double seconds() const {
    const double value = std::strtod(values_.at("seconds").c_str(), nullptr);
    if (!(value >= 1)) fatal("--seconds must be at least 1");
    return value;
  }

 private:
  [[nodiscard]] std::string names() const {
    std::string list;
    for (const auto& [name, value] : values_) list += (list.empty() ? "--" : " --") + name;
    return list;
  }

  std::map<std::string, std::string> values_;
};

// Prints the JSON result line, and writes it to `json_file` unless that is empty.
inline void print_result(const std::string& line, const std::string& json_file) {
  if (!json_file.empty() && !(std::ofstream(json_file) << line << '\n').flush())
    fatal("cannot write " + json_file);
  fmt::print("{}\n", line);
}

}  // namespace vow::bench
