// Fuzz targets: one for each format that Vow reads from a client, a peer, a file or an operator.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace vow::fuzz {

using Inputs = std::vector<std::string>;

struct Target {
  std::string_view name;
  // Returns true if the input was accepted. A violated property fails a VOW_CHECK.
  bool (*run)(std::string_view input);
  // Returns inputs that must be accepted. They come from the real encoders where those exist.
  Inputs (*seeds)();
};

// The table of targets. Each consists of the functions run_name and name_seeds.
#define VOW_FUZZ_TARGETS(TARGET) \
  TARGET(frame)                  \
  TARGET(thrift_request)         \
  TARGET(json)                   \
  TARGET(json_request)           \
  TARGET(http_request)           \
  TARGET(seata_stream)           \
  TARGET(call_sequence)          \
  TARGET(peer_frame)             \
  TARGET(discovery_response)     \
  TARGET(log_record)             \
  TARGET(raft_snapshot)          \
  TARGET(raft_snapshot_file)     \
  TARGET(history)                \
  TARGET(saga_definition)        \
  TARGET(propagation)            \
  TARGET(configuration)          \
  TARGET(identifier)

#define VOW_DECLARE_TARGET(name)           \
  bool run_##name(std::string_view input); \
  Inputs name##_seeds();
VOW_FUZZ_TARGETS(VOW_DECLARE_TARGET)

#define VOW_TARGET_ROW(name) {#name, run_##name, name##_seeds},
inline constexpr Target targets[] = {VOW_FUZZ_TARGETS(VOW_TARGET_ROW)};

// An input with several parts has a separator between them. Unlike a length prefix, it survives insertions.
inline constexpr std::string_view part_separator = "\n--\n";

// Returns at least one part.
inline std::vector<std::string_view> split_parts(std::string_view input) {
  std::vector<std::string_view> parts;
  for (std::size_t end = 0; (end = input.find(part_separator)) != std::string_view::npos;) {
    parts.push_back(input.substr(0, end));
    input.remove_prefix(end + part_separator.size());
  }
  parts.push_back(input);
  return parts;
}

inline std::string join_parts(const Inputs& parts) {
  std::string input = parts.at(0);
  for (const std::string& part : std::span(parts).subspan(1)) input.append(part_separator).append(part);
  return input;
}

}  // namespace vow::fuzz
