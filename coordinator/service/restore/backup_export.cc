#include "coordinator/service/restore/backup_export.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::services {
namespace {

std::string format_snapshot_id(const storage::SnapshotId& id) {
  return fmt::format("{}-{}-{}-{}", id.position.index.value(), id.position.term.value(), id.size, id.digest);
}

std::optional<storage::SnapshotId> parse_snapshot_id(std::string_view text) {
  std::vector<std::uint64_t> numbers;
  for (const std::string_view part : split_at(text, '-')) {
    const auto parsed = parse_number(part);
    if (!parsed) return std::nullopt;
    numbers.push_back(*parsed);
  }

  if (numbers.size() != 4) return std::nullopt;
  return storage::SnapshotId{{Index(numbers[0]), Term(numbers[1])}, numbers[2], numbers[3]};
}

// Poco's encoder is a stream, and too slow for the event loop.
std::string encode_base64(std::string_view bytes) {
  constexpr std::string_view alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string text((bytes.size() + 2) / 3 * 4, '=');

  // Three bytes become four characters. A shorter last group leaves the padding in place.
  for (std::size_t from = 0, to = 0; from < bytes.size(); from += 3, to += 4) {
    const std::size_t count = std::min<std::size_t>(3, bytes.size() - from);
    std::uint32_t group = 0;
    for (std::size_t i = 0; i < count; ++i)
      group |= std::uint32_t{static_cast<unsigned char>(bytes[from + i])} << (16 - 8 * i);

    for (std::size_t i = 0; i <= count; ++i) {
      const std::uint32_t sextet = (group >> (18 - 6 * i)) & 63;
      text[to + i] = alphabet[sextet];
    }
  }
  return text;
}

Failure<Error> snapshot_read_error(const storage::Error& error) {
  return reject(error.fault == storage::Fault::not_found ? Code::not_found : Code::not_ready,
                "cannot read the snapshot: " + error.message);
}

}  // namespace

void save_snapshot(const NodeContext& local, Callback<wire::SnapshotInfo> done) {
  if (local.machine().decisions().cluster_id() == 0) {
    done(reject(Code::not_ready, "this node has not received the cluster's state yet; use another node"));
    return;
  }

  const NodeId self = local.node->self();
  auto respond = [self, done = std::move(done)](const node::SnapshotRead& read) {
    if (!read.bytes) return done(snapshot_read_error(read.bytes.error()));

    wire::SnapshotInfo info;
    info.node = to_string(self);
    info.snapshot = format_snapshot_id(read.id);
    info.size_bytes = number(read.id.size);
    done(std::move(info));
  };
  local.node->export_snapshot(/*id=*/std::nullopt, /*offset=*/0, std::move(respond));
}

void read_snapshot(const NodeContext& local, const wire::ReadSnapshotRequest& request,
                   Callback<wire::SnapshotData> done) {
  const auto id = parse_snapshot_id(request.snapshot);
  const auto offset = static_cast<std::uint64_t>(request.offset);
  if (!id || offset >= id->size) {
    done(reject(Code::invalid, "expected an ID from save_snapshot, and an offset below its size"));
    return;
  }

  local.node->export_snapshot(id, offset, [done = std::move(done)](const node::SnapshotRead& read) {
    if (!read.bytes) return done(snapshot_read_error(read.bytes.error()));

    wire::SnapshotData response;
    response.data = encode_base64(read.bytes->view());
    done(std::move(response));
  });
}

}  // namespace vow::services
