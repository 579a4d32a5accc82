// The wire values that depend on a client's language and version (docs/internals/formats/seata.md). The code is pure.
#pragma once

#include "coordinator/api/seata/codec.h"

namespace vow::seata {

struct Dialect {
  bool is_java = true;  // otherwise seata-go
  // The code of a lock conflict that the client should not retry. Seata has renumbered it.
  Exception fail_fast_conflict = Exception::lock_conflict_fail_fast;
};

// Returns the dialect that a registration of either type announces.
[[nodiscard]] Dialect dialect_of(const Message& registration);
// Rewrites a response so that the client can decode it, and reports a failure to its application.
void adapt_response(const Dialect& dialect, Response& response);

}  // namespace vow::seata
