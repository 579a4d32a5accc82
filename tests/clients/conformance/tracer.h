// A tracer that exports nothing, and only tracks the current trace of each thread.
#pragma once

#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <utility>

#include "vow/tracer.h"

namespace bank {

inline thread_local std::string current_context;

// Returns the trace ID in a `traceparent` value, or an empty string if the value is empty.
inline std::string trace_id(std::string_view context) {
  return std::string(context.empty() ? context : context.substr(3, 32));
}

inline std::string random_hex(std::size_t digits) {
  std::random_device random;
  std::string text;
  while (text.size() < digits) text += "0123456789abcdef"[random() % 16];
  return text;
}

// Makes `context` current until the returned object is destroyed.
[[nodiscard]] inline std::shared_ptr<void> enter_context(const std::string& context) {
  return {nullptr, [outer = std::exchange(current_context, context)](void*) { current_context = outer; }};
}

class Span final : public vow::trace_span {
 public:
  explicit Span(const std::string& trace) : context_("00-" + trace + "-" + random_hex(16) + "-01") {}
  [[nodiscard]] std::string traceparent() const override { return context_; }
  void set_attribute(std::string_view, std::string_view) override {}
  [[nodiscard]] std::shared_ptr<void> activate() override { return enter_context(context_); }
  void finish(bool) override {}

 private:
  const std::string context_;
};

class Tracer final : public vow::tracer {
 public:
  [[nodiscard]] std::unique_ptr<vow::trace_span> start_span(std::string_view,
                                                            std::string_view parent) override {
    return std::make_unique<Span>(parent.empty() ? random_hex(32) : trace_id(parent));
  }
  [[nodiscard]] std::string current_traceparent() override { return current_context; }
};

}  // namespace bank
