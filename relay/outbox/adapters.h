// Opens the outbox behind each of the SDK's adapters.
#pragma once

#include <memory>
#include <stop_token>

#include "relay/outbox/outbox.h"

#include "vow/database.h"

namespace vow::sql {

// Opens a connection for a relay, whose waits `stop` ends. Returns null if the adapter has no outbox. `db` must
// outlive the result.
[[nodiscard]] std::shared_ptr<Outbox> open_outbox(database& db, const std::stop_token& stop);

}  // namespace vow::sql

// Each of these implements open_outbox() for one adapter, and returns null for any other.
namespace vow::postgres {
[[nodiscard]] std::shared_ptr<sql::Outbox> open_outbox(database& db, const std::stop_token& stop);
}
namespace vow::mysql {
[[nodiscard]] std::shared_ptr<sql::Outbox> open_outbox(database& db, const std::stop_token& stop);
}
namespace vow::sqlite {
[[nodiscard]] std::shared_ptr<sql::Outbox> open_outbox(database& db, const std::stop_token& stop);
}
