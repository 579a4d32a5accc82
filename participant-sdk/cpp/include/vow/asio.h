/// @file
/// Transactions as asynchronous operations of Asio. The body blocks a thread of the client, and the caller
/// awaits the whole transaction. See docs/develop/cpp/event-loops.md.
///
/// @code
/// const auto place_order = [&](vow::tx& tx) { return insert_order(orders.enlist(tx), price_cents); };
/// const int id = co_await vow::asio::async_run(client, "place-order", place_order, asio::use_awaitable);
/// @endcode
///
/// The operations accept any completion token. They complete on the executor of its handler, never inside the
/// initiating function, and count as work of that executor until then.
///
/// Terminal and partial cancellation request run_options::stop. An operation still completes only after its
/// body has returned, and with its true outcome, which may be a commit.
///
/// The header uses standalone Asio if that is installed, and otherwise Boost.Asio. Define VOW_USE_BOOST_ASIO
/// for the whole program to select Boost.Asio in either case.
#pragma once

#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

// Boost.Asio has cancellation since 1.77, and standalone Asio since 1.19.
#if defined(VOW_USE_BOOST_ASIO) || !__has_include(<asio/post.hpp>)
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#if __has_include(<boost/asio/associated_cancellation_slot.hpp>)
#include <boost/asio/associated_cancellation_slot.hpp>
#define VOW_ASIO_HAS_CANCELLATION
#endif
namespace vow::asio::detail {
namespace net = ::boost::asio;
}
#else
#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>
#if __has_include(<asio/associated_cancellation_slot.hpp>)
#include <asio/associated_cancellation_slot.hpp>
#define VOW_ASIO_HAS_CANCELLATION
#endif
namespace vow::asio::detail {
namespace net = ::asio;
}
#endif

#include "vow/client.h"

namespace vow::asio {
namespace detail {

// The state of one operation. The client's thread only borrows it, so the handler and the body need not be
// copyable, and their captures are destroyed on the handler's executor.
template <class Handler, class Body>
class operation {
 public:
  operation(Handler handler, Body body, const std::stop_token& stop)
      : handler_(std::move(handler)),
        body_(std::move(body)),
        work_(net::get_associated_executor(handler_)),
        forward_stop_(stop, [this] { stop_.request_stop(); }) {
#ifdef VOW_ASIO_HAS_CANCELLATION
    auto slot = net::get_associated_cancellation_slot(handler_);
    if (!slot.is_connected()) return;

    // Ignore total cancellation, which promises that there are no side effects. A stop can leave the outcome
    // unknown.
    slot.assign([source = stop_](net::cancellation_type type) mutable {
      constexpr auto supported = net::cancellation_type::terminal | net::cancellation_type::partial;
      if ((type & supported) != net::cancellation_type::none) source.request_stop();
    });
#endif
  }

  [[nodiscard]] Body& body() { return body_; }
  [[nodiscard]] std::stop_token stop_token() const { return stop_.get_token(); }

  // Passes the ownership of this object to the handler's executor, which calls the handler with `results`.
  template <class... Results>
  void complete(Results... results) noexcept {
    const auto executor = work_.get_executor();
    net::post(executor,
              [self = std::unique_ptr<operation>(this), ... results = std::move(results)]() mutable {
#ifdef VOW_ASIO_HAS_CANCELLATION
                net::get_associated_cancellation_slot(self->handler_).clear();
#endif
                // Destroy the body first, because the handler may destroy the objects that it refers to.
                Handler handler = std::move(self->handler_);
                self.reset();
                std::move(handler)(std::move(results)...);
              });
  }

 private:
  Handler handler_;
  Body body_;
  net::executor_work_guard<net::associated_executor_t<Handler>> work_;
  std::stop_source stop_;
  std::stop_callback<std::function<void()>> forward_stop_;
};

template <class Result>
struct run_signature {
  static_assert(
      std::is_default_constructible_v<Result>,
      "the handler receives a default result after a failure; return a std::optional from the body");
  using type = void(std::exception_ptr, Result);
};

template <>
struct run_signature<void> {
  using type = void(std::exception_ptr);
};

struct initiate_run {
  template <class Handler, class Body>
  void operator()(Handler handler, client* owner, std::string name, run_options options, Body body) const {
    using Result = body_value<Body>;
    auto state =
        std::make_unique<operation<Handler, Body>>(std::move(handler), std::move(body), options.stop);
    auto* const pending = state.get();
    options.stop = pending->stop_token();

    if constexpr (std::is_void_v<Result>) {
      const auto done = [pending](const std::exception_ptr& failure) { pending->complete(failure); };
      owner->run_async(std::move(name), std::ref(pending->body()), done, std::move(options));
    } else {
      const auto result = std::make_shared<std::optional<Result>>();
      const auto work = [pending, result](tx& txn) { vow::run_body(pending->body(), txn, *result); };
      const auto done = [pending, result](const std::exception_ptr& failure) {
        pending->complete(failure, failure ? Result() : std::move(**result));
      };
      owner->run_async(std::move(name), work, done, std::move(options));
    }

    // The client calls `done` exactly once unless it has thrown, so complete() now owns the state.
    std::ignore = state.release();
  }
};

struct initiate_serve {
  template <class Handler, class Body>
  void operator()(Handler handler, client* owner, std::string name, headers request, run_options options,
                  Body body) const {
    auto state =
        std::make_unique<operation<Handler, Body>>(std::move(handler), std::move(body), options.stop);
    auto* const pending = state.get();
    options.stop = pending->stop_token();

    const auto done = [pending](const std::exception_ptr& failure, reply served) {
      pending->complete(failure, std::move(served));
    };
    owner->serve_async(std::move(name), std::move(request), std::ref(pending->body()), done,
                       std::move(options));
    std::ignore = state.release();  // as in initiate_run
  }
};

}  // namespace detail

/// Executes client::run() on a thread of client_options::run_pool. The completion signature is
/// `void(std::exception_ptr, T)` if `body` returns T, and `void(std::exception_ptr)` if it returns nothing.
/// With `use_awaitable`, the operation therefore returns and throws like client::run().
template <transaction_body<tx&> Body, class Token>
auto async_run(client& owner, std::string name, run_options options, Body body, Token&& token) {
  // NOLINTNEXTLINE(readability-redundant-typename): Clang before version 16 needs it
  using signature = typename detail::run_signature<body_value<Body>>::type;
  return detail::net::async_initiate<Token, signature>(detail::initiate_run(), token, &owner, std::move(name),
                                                       std::move(options), std::move(body));
}
/// Same as async_run() with default options.
template <transaction_body<tx&> Body, class Token>
auto async_run(client& owner, std::string name, Body body, Token&& token) {
  return asio::async_run(owner, std::move(name), run_options{}, std::move(body), std::forward<Token>(token));
}

/// Executes client::serve() on a thread of client_options::serve_pool. The completion signature is
/// `void(std::exception_ptr, reply)`.
///
/// @code
/// const auto pay = [&](vow::tx& tx) { charge(payments.enlist(tx), price_cents); };
/// const vow::reply reply =
///     co_await vow::asio::async_serve(client, "pay", request_headers, pay, asio::use_awaitable);
/// @endcode
template <blocking<tx&> Body, class Token>
auto async_serve(client& owner, std::string name, headers request, run_options options, Body body,
                 Token&& token) {
  return detail::net::async_initiate<Token, void(std::exception_ptr, reply)>(
      detail::initiate_serve(), token, &owner, std::move(name), std::move(request), std::move(options),
      std::move(body));
}
/// Same as async_serve() with default options.
template <blocking<tx&> Body, class Token>
auto async_serve(client& owner, std::string name, headers request, Body body, Token&& token) {
  return asio::async_serve(owner, std::move(name), std::move(request), run_options{}, std::move(body),
                           std::forward<Token>(token));
}

}  // namespace vow::asio
