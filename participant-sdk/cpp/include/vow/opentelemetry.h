/// @file
/// A tracer for opentelemetry-cpp. It uses only that library's API; the application links and configures its
/// SDK.
///
/// @code
/// options.tracer = std::make_shared<vow::otel::tracer>(provider->GetTracer("vow"));
/// @endcode
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <opentelemetry/context/propagation/text_map_propagator.h>
#include <opentelemetry/trace/context.h>
#include <opentelemetry/trace/propagation/http_trace_context.h>
#include <opentelemetry/trace/scope.h>
#include <opentelemetry/trace/tracer.h>

#include "vow/call.h"
#include "vow/tracer.h"

namespace vow::otel {

namespace detail {

namespace context = ::opentelemetry::context;
namespace nostd = ::opentelemetry::nostd;
namespace trace = ::opentelemetry::trace;

inline nostd::string_view view(std::string_view text) { return {text.data(), text.size()}; }

// Holds a traceparent for the library's propagator.
struct carrier final : context::propagation::TextMapCarrier {
  [[nodiscard]] nostd::string_view Get(nostd::string_view key) const noexcept override {
    return key == view(traceparent_header) ? view(text) : view("");
  }
  void Set(nostd::string_view key, nostd::string_view value) noexcept override {
    if (key == view(traceparent_header)) text.assign(value.data(), value.size());
  }
  std::string text;
};

inline std::string to_traceparent(const context::Context& from) {
  carrier to;
  trace::propagation::HttpTraceContext().Inject(to, from);
  return to.text;
}

class span final : public trace_span {
 public:
  explicit span(nostd::shared_ptr<trace::Span> started) : span_(std::move(started)) {}
  [[nodiscard]] std::string traceparent() const override {
    context::Context empty;
    return to_traceparent(trace::SetSpan(empty, span_));
  }
  void set_attribute(std::string_view key, std::string_view value) override {
    span_->SetAttribute(view(key), view(value));
  }
  [[nodiscard]] std::shared_ptr<void> activate() override { return std::make_shared<trace::Scope>(span_); }
  void finish(bool failed) override {
    if (failed) span_->SetStatus(trace::StatusCode::kError);
    span_->End();
  }

 private:
  const nostd::shared_ptr<trace::Span> span_;
};

}  // namespace detail

/// An adapter for an OpenTelemetry tracer. Use a batch span processor, because a simple one exports during
/// commits.
class tracer final : public vow::tracer {
 public:
  /// Constructs the adapter. The tracer's provider must outlive the client.
  explicit tracer(detail::nostd::shared_ptr<detail::trace::Tracer> target) : tracer_(std::move(target)) {}

  /// Starts a span with the given parent.
  [[nodiscard]] std::unique_ptr<trace_span> start_span(std::string_view name,
                                                       std::string_view parent) override {
    detail::carrier from;
    from.text = parent;
    detail::context::Context empty;
    const auto extracted = detail::trace::propagation::HttpTraceContext().Extract(from, empty);

    detail::trace::StartSpanOptions options;
    options.parent = detail::trace::GetSpan(extracted)->GetContext();
    return std::make_unique<detail::span>(tracer_->StartSpan(detail::view(name), options));
  }
  /// Returns the context of the thread's active span.
  [[nodiscard]] std::string current_traceparent() override {
    return detail::to_traceparent(detail::context::RuntimeContext::GetCurrent());
  }

 private:
  const detail::nostd::shared_ptr<detail::trace::Tracer> tracer_;
};

}  // namespace vow::otel
