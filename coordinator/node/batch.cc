#include "coordinator/node/batch.h"

#include "common/base/bytes.h"
#include "common/base/check.h"

namespace vow::node {

Payload pack(std::span<const Payload> commands) {
  ByteWriter out;
  for (const Payload& command : commands) out.bytes(command.view());
  // The log keeps the entry until the next snapshot, and accounts only for its size.
  std::string entry = out.take();
  entry.shrink_to_fit();
  return Payload(std::move(entry));
}

std::vector<std::string_view> unpack(std::string_view entry) {
  std::vector<std::string_view> commands;
  ByteReader in(entry);
  while (in.remaining() > 0) commands.push_back(in.bytes());
  VOW_CHECK(in.ok(), "an entry of {} bytes is truncated after {} commands", entry.size(), commands.size());
  return commands;
}

}  // namespace vow::node
