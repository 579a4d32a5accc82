// Starts a saga for each message. The message's ID is the idempotency key, so a repetition starts no second one.
#include <atomic>
#include <chrono>
#include <list>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "agent/sinks/request_sink.h"
#include "agent/sinks/sinks.h"
#include "common/json/text.h"
#include "common/types/saga_limits.h"

#include "vow/client.h"

namespace vow::agent {
namespace {

// The trace context of the message whose saga this thread starts.
thread_local std::string message_traceparent;

class MessageTracer final : public tracer {
 public:
  std::unique_ptr<trace_span> start_span(std::string_view /*name*/, std::string_view /*parent*/) override {
    return nullptr;
  }
  std::string current_traceparent() override { return message_traceparent; }
};

class SagaSink final : public RequestSink {
 public:
  SagaSink(client& owner, std::string saga_name, std::string definition)
      : RequestSink(max_starts), client_(owner), name_(std::move(saga_name)), saga_(std::move(definition)) {}

  [[nodiscard]] std::string name() const override { return "saga " + name_; }

  std::vector<delivery> send(std::span<const message> batch, const std::stop_token& stop) override {
    // The client would retry for minutes, during which the operator would see no error.
    const auto now = std::chrono::steady_clock::now();
    for (Start& start : starts_) {
      if (now > start.deadline) start.thread.request_stop();
    }
    return RequestSink::send(batch, stop);
  }

 private:
  static constexpr std::size_t max_starts = 32;
  static constexpr std::chrono::seconds start_timeout{10};

  // A call of client::start_saga(), which blocks.
  struct Start {
    std::chrono::steady_clock::time_point deadline;
    std::atomic<bool> is_finished{false};
    std::jthread thread;
  };

  void start_request(const message& item, Done done) override {
    starts_.remove_if([](const Start& earlier) { return earlier.is_finished.load(); });

    Start& start = starts_.emplace_back();
    start.deadline = std::chrono::steady_clock::now() + start_timeout;
    start.thread = std::jthread([this, &start, item, done = std::move(done)](const std::stop_token& stop) {
      done(start_saga_of(item, stop));
      start.is_finished = true;
    });
  }

  void abandon_requests() noexcept override {
    for (Start& start : starts_) start.thread.request_stop();
    starts_.clear();
  }

  [[nodiscard]] Response rejection(const std::string& cause) const {
    return {.verdict = {delivery::result::rejected, fmt::format("cannot start saga {}: {}", name_, cause)}};
  }

  [[nodiscard]] Response start_saga_of(const message& item, const std::stop_token& stop) const {
    const auto input = json::Text::parse(item.payload);
    if (!input) return rejection("the payload is not JSON: " + input.error());
    if (item.payload.size() > sagas::max_input_bytes) {
      return rejection(fmt::format("the payload has {} bytes, and an input at most {}", item.payload.size(),
                                   sagas::max_input_bytes));
    }

    for (const auto& [header, value] : item.headers) {
      if (header == "traceparent") message_traceparent = value;
    }

    try {
      client_.start_saga(saga_, item.payload, {.key = item.id, .stop = stop});
      return {.verdict = {delivery::result::delivered}};
    } catch (const misuse& failure) {
      return rejection(fmt::format("{} ({})", failure.info().message, failure.code()));
    } catch (const error& failure) {
      return {.outage = fmt::format("{} ({})", failure.info().message, failure.code())};
    } catch (const std::exception& failure) {
      return {.outage = failure.what()};
    }
  }

  client& client_;
  const std::string name_;
  const std::string saga_;
  std::list<Start> starts_;  // last, because their threads use the other members
};

}  // namespace

std::shared_ptr<sink> make_saga_sink(client& owner, std::string name, std::string saga) {
  return std::make_shared<SagaSink>(owner, std::move(name), std::move(saga));
}

std::shared_ptr<tracer> make_message_tracer() { return std::make_shared<MessageTracer>(); }

}  // namespace vow::agent
