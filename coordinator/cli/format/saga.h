// What `vow saga show` says about a saga, made from the answer of /v1/sagas/{saga}.
#pragma once

#include <cstdint>
#include <string>

#include "thrift/gen/client/client_types.h"

namespace vow::cli {

[[nodiscard]] std::string describe_saga(const wire::SagaShown& saga, std::int64_t now_ms, bool colour);

}  // namespace vow::cli
