#include "coordinator/service/types/page.h"

#include <array>
#include <memory>

#include <thrift/protocol/TBinaryProtocol.h>
#include <thrift/transport/TTransportUtils.h>

namespace vow::services {
namespace {

// By ListSection.
constexpr std::array<std::string_view, 3> cursor_prefixes{"", "rolled_back.", "finished."};

}  // namespace

std::size_t encoded_bytes(const apache::thrift::TBase& value) {
  using apache::thrift::transport::TNullTransport;
  thread_local apache::thrift::protocol::TBinaryProtocolT<TNullTransport> counter(
      std::make_shared<TNullTransport>());
  return value.write(&counter);
}

std::string cursor_text(const Cursor& cursor) {
  return std::string(cursor_prefixes.at(static_cast<std::size_t>(cursor.section))) + cursor.id;
}

Cursor parse_cursor(std::string_view text) {
  for (const ListSection section : {ListSection::tombstones, ListSection::finished}) {
    const std::string_view prefix = cursor_prefixes.at(static_cast<std::size_t>(section));
    if (text.starts_with(prefix)) return {section, std::string(text.substr(prefix.size()))};
  }
  return {ListSection::unfinished, std::string(text)};
}

}  // namespace vow::services
