#include "coordinator/server/identity.h"

#include <sstream>
#include <string>

#include <fmt/format.h>

#include "common/base/checksum.h"

namespace vow::server {
namespace {

using storage::Disk;

constexpr const char* file_name = "node";
constexpr const char* new_file_name = "node.new";
constexpr std::size_t max_file_bytes = 4096;

std::string serialize(const NodeIdentity& identity) {
  const std::string body = fmt::format("vow node 1\nnode {}\ncluster {} {}\n", identity.node.value(),
                                       identity.cluster_id, identity.incarnation);
  return fmt::format("{}check {:016x}\n", body, checksum(body));
}

// Accepts `text` only if serializing the parsed identity reproduces it.
std::optional<NodeIdentity> parse(const std::string& text) {
  NodeIdentity identity;
  std::uint64_t node = 0;
  std::string skipped;
  std::istringstream in(text);
  std::getline(in, skipped);
  in >> skipped >> node >> skipped >> identity.cluster_id >> identity.incarnation;
  identity.node = NodeId(node);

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
  if (!identity) return storage::corruption("the identity file `node` in the data directory is corrupt");
  return identity;
}

storage::Result<void> save_identity(Disk& disk, const NodeIdentity& identity) {
  auto file = disk.open(new_file_name, Disk::OpenMode::create);
  if (!file) return Failure{file.error()};

  const std::string text = serialize(identity);
  if (auto result = (*file)->truncate(0); !result) return result;
  if (auto result = (*file)->write(0, text); !result) return result;
  if (auto result = (*file)->sync(); !result) return result;

  // The file is complete and durable before it gets its name.
  if (auto result = disk.rename(new_file_name, file_name); !result) return result;
  return disk.sync_directory();
}

}  // namespace vow::server
