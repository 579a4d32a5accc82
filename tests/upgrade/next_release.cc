// Turns `vow` into a release that supports cluster version 4, in which a commit decision has one more field: the ID of
// the leader. The linker redirects calls to the two wrappers (CMakeLists.txt).
#include <string>

#include "common/base/bytes.h"
#include "coordinator/node/node.h"
#include "coordinator/server/supported_version.h"
#include "coordinator/state/machine/command.h"

namespace vow {

std::uint32_t server::supported_version() { return 4; }

constexpr char decide_kind = 1;
constexpr char decide_with_leader_kind = 127;  // followed by the ID and a decision of version 3

void real_submit(node::Node*, Payload, node::CommandCallback) asm("__real_" VOW_SUBMIT);
void wrap_submit(node::Node*, Payload, node::CommandCallback) asm("__wrap_" VOW_SUBMIT);
std::optional<machine::Command> real_decode(std::string_view) asm("__real_" VOW_DECODE);
std::optional<machine::Command> wrap_decode(std::string_view) asm("__wrap_" VOW_DECODE);

void wrap_submit(node::Node* node, Payload command, node::CommandCallback done) {
  if (node->raft().configuration().version >= 4 && command.view().starts_with(decide_kind)) {
    ByteWriter prefix;
    prefix.u8(decide_with_leader_kind);
    prefix.u64(node->self().value());
    command = Payload(prefix.take().append(command.view()));
  }
  real_submit(node, std::move(command), std::move(done));
}

std::optional<machine::Command> wrap_decode(std::string_view bytes) {
  if (bytes.starts_with(decide_with_leader_kind)) bytes.remove_prefix(1 + sizeof(std::uint64_t));
  return real_decode(bytes);
}

}  // namespace vow
