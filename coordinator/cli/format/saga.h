// Output of `vow saga show`.
#pragma once

#include <cstdint>
#include <string>

#include "thrift/gen/client/client_types.h"

namespace vow::cli {

[[nodiscard]] std::string describe_saga(const wire::SagaInfo& saga, std::int64_t now_ms, bool color);

}  // namespace vow::cli
