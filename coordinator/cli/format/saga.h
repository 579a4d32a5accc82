// What `vow saga show` says about a saga, made from the answer of /v1/sagas/{saga}.
#pragma once

#include <cstdint>
#include <string>

#include "coordinator/cli/json.h"

namespace vow::cli {

[[nodiscard]] std::string describe_saga(const Json& saga, std::uint64_t now_ms, bool colour);

}  // namespace vow::cli
