// Serves a processor that Thrift has generated with `cpp:cob_style`.
#pragma once

#include <memory>

#include <thrift/async/TAsyncProcessor.h>

#include "coordinator/common/net/message.h"
#include "coordinator/common/net/service.h"

namespace vow::net {

// Each call has an output protocol of its own, since its answer is encoded on whatever thread gives it.
[[nodiscard]] std::shared_ptr<Service> serve_processor(
    std::shared_ptr<apache::thrift::async::TAsyncProcessor> processor, const MessageLimits& limits);

}  // namespace vow::net
