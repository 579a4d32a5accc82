// Awaits Vow's transactions in Drogon's coroutines. Copy this file into an application.
//
// The body blocks a thread of Vow's client, and the coroutine resumes on the event loop that it left.
#pragma once

#include <coroutine>
#include <exception>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>

#include <drogon/utils/coroutine.h>
#include <trantor/net/EventLoop.h>
#include <vow/client.h>

namespace shop {

// An awaiter that starts work on another thread, and resumes on the current event loop when that work calls
// its callback. It rethrows the callback's exception.
class ResumeOnLoop {
 public:
  using Callback = std::function<void(std::exception_ptr)>;
  explicit ResumeOnLoop(std::function<void(Callback)> start) : start_(std::move(start)) {}

  bool await_ready() const noexcept { return false; }

  void await_suspend(std::coroutine_handle<> coroutine) {
    trantor::EventLoop* const loop = trantor::EventLoop::getEventLoopOfCurrentThread();
    if (loop == nullptr) throw std::logic_error("a transaction must be awaited on an event loop");

    // Always queue the resumption, because a full pool calls the callback before start_ has returned.
    start_([this, loop, coroutine](std::exception_ptr failure) {
      failure_ = std::move(failure);
      loop->queueInLoop([coroutine] { coroutine.resume(); });
    });
  }

  void await_resume() const {
    if (failure_) std::rethrow_exception(failure_);
  }

 private:
  std::function<void(Callback)> start_;
  std::exception_ptr failure_;
};

// Awaits client.run(). Returns the result of `body`, or throws.
template <vow::transaction_body<vow::tx&> Body, class Result = vow::body_value<Body>>
drogon::Task<Result> async_run(vow::client& client, std::string name, vow::run_options options, Body body) {
  if constexpr (std::is_void_v<Result>) {
    const auto start = [&](ResumeOnLoop::Callback done) {
      client.run_async(name, std::ref(body), done, options);
    };
    co_await ResumeOnLoop(start);
  } else {
    std::optional<Result> result;
    const auto work = [&](vow::tx& tx) { vow::run_body(body, tx, result); };
    const auto start = [&](ResumeOnLoop::Callback done) { client.run_async(name, work, done, options); };
    co_await ResumeOnLoop(start);
    co_return *std::move(result);
  }
}

// Awaits client.serve(). Returns the reply for the caller, or throws.
template <vow::blocking<vow::tx&> Body>
drogon::Task<vow::reply> async_serve(vow::client& client, std::string name, vow::headers request,
                                     vow::run_options options, Body body) {
  vow::reply reply;
  const auto start = [&](ResumeOnLoop::Callback done) {
    const auto on_reply = [&reply, done](std::exception_ptr failure, vow::reply served) {
      reply = std::move(served);
      done(std::move(failure));
    };
    client.serve_async(name, request, std::ref(body), on_reply, options);
  };

  co_await ResumeOnLoop(start);
  co_return reply;
}

}  // namespace shop
