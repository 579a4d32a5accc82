/// @file
/// The interface through which the SDK reports spans to the application's tracing library (docs/develop/tracing.md).
/// vow/opentelemetry.h implements it for opentelemetry-cpp.
///
/// The SDK ignores exceptions from these functions. It calls them while transactions hold locks, so they must
/// not wait for the network.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "vow/export.h"

namespace vow {

/// A running span. One thread uses it at a time.
class VOW_EXPORT trace_span {
 public:
  virtual ~trace_span() = default;
  /// Returns the span's context as a W3C `traceparent` value.
  [[nodiscard]] virtual std::string traceparent() const = 0;
  /// Sets an attribute, replacing an earlier value.
  virtual void set_attribute(std::string_view key, std::string_view value) = 0;
  /// Makes this the calling thread's current span until that thread destroys the returned object. The SDK
  /// calls it before it runs application code. The span outlives that object, but may be finished before it
  /// is destroyed.
  [[nodiscard]] virtual std::shared_ptr<void> activate() { return nullptr; }
  /// Ends the span. The SDK calls it exactly once.
  virtual void finish(bool failed) = 0;
};

/// A factory for spans; see client_options::tracer. It must be thread-safe.
class VOW_EXPORT tracer {
 public:
  virtual ~tracer() = default;
  /// Starts a span, or returns null to skip it. `parent` is a valid `traceparent` value, or empty for a new
  /// trace.
  [[nodiscard]] virtual std::unique_ptr<trace_span> start_span(std::string_view name,
                                                               std::string_view parent) = 0;
  /// Returns the `traceparent` value of the calling thread's current span, or an empty string.
  [[nodiscard]] virtual std::string current_traceparent() { return {}; }
};

}  // namespace vow
