// Exports the SDK's spans over OTLP/HTTP.
#pragma once

#include <memory>

#include <vow/tracer.h>

namespace shop {

// Returns null unless the shop was built with opentelemetry-cpp and OTEL_EXPORTER_OTLP_ENDPOINT is set.
std::shared_ptr<vow::tracer> make_tracer();

}  // namespace shop
