#include "coordinator/server/identity.h"

#include <charconv>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "coordinator/common/base/checksum.h"

namespace vow::server {
namespace {

using storage::Disk;
using storage::Fault;

constexpr const char* file_name = "node";
constexpr const char* new_file_name = "node.new";
constexpr std::size_t max_file_bytes = 4096;

std::string format_body(const NodeIdentity& identity) {
  return fmt::format("vow node 1\nnode {}\ncluster {} {}\n", identity.node.value(), identity.cluster_id,
                     identity.incarnation);
}

std::string serialize(const NodeIdentity& identity) {
  const std::string body = format_body(identity);
  return fmt::format("{}check {:016x}\n", body, checksum(body));
}

// Extracts all decimal numbers from `text`.
std::vector<std::uint64_t> extract_numbers(std::string_view text) {
  std::vector<std::uint64_t> numbers;
  for (std::size_t i = 0; i < text.size();) {
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data() + i, text.data() + text.size(), number);
    if (error != std::errc()) {
      ++i;
      continue;
    }
    numbers.push_back(number);
    i = static_cast<std::size_t>(end - text.data());
  }
  return numbers;
}

// Accepts `text` only if serializing the parsed identity reproduces it.
std::optional<NodeIdentity> parse(const std::string& text) {
  const auto numbers = extract_numbers(text);
  if (numbers.size() < 4) return std::nullopt;
  const NodeIdentity identity{NodeId(numbers[1]), static_cast<std::uint32_t>(numbers[2]),
                              static_cast<std::uint32_t>(numbers[3])};
  if (serialize(identity) != text || identity.node.is_zero()) return std::nullopt;
  return identity;
}

}  // namespace

storage::Result<std::optional<NodeIdentity>> load_identity(Disk& disk) {
  const auto exists = disk.exists(file_name);
  if (!exists) return Failure{exists.error()};
  if (!*exists) return std::optional<NodeIdentity>();
  auto file = disk.open(file_name, Disk::OpenMode::existing);
  if (!file) return Failure{file.error()};
  const auto text = (*file)->read(0, max_file_bytes);
  if (!text) return Failure{text.error()};
  const auto identity = parse(*text);
  if (!identity) {
    return storage::corruption("the identity file `node` in the data directory is corrupt");
  }
  return identity;
}

storage::Result<void> save_identity(Disk& disk, const NodeIdentity& identity) {
  auto file = disk.open(new_file_name, Disk::OpenMode::create);
  if (!file) return Failure{file.error()};
  const std::string text = serialize(identity);
  if (auto result = (*file)->truncate(0); !result) return result;
  if (auto result = (*file)->write(0, text); !result) return result;
  if (auto result = (*file)->sync(); !result) return result;
  if (auto result = disk.rename(new_file_name, file_name); !result) return result;
  return disk.sync_directory();
}

}  // namespace vow::server
