/// @file
/// Compile-time checks of bodies and callbacks. Vow treats a function's return as the end of its work, so it
/// would commit before a coroutine or a future has run. From a coroutine, pass an ordinary function to
/// client::run_async() or client::serve_async(), or to their wrappers in asio.h.
///
/// Each remedy is on the line of its constraint, because the compiler quotes that line.
#pragma once

#include <concepts>
#include <coroutine>
#include <cstddef>
#include <functional>
#include <type_traits>
#include <utility>

#include "vow/tx/decision.h"

namespace vow {

/// The return type of a coroutine with these parameters.
template <class Result, class... Args>
concept coroutine_result =
    !std::is_void_v<Result> && requires { typename std::coroutine_traits<Result, Args...>::promise_type; };

/// A result whose work may not start until it is awaited.
template <class Result>
concept awaitable_result = requires(Result result) { result.await_ready(); } ||
                           requires(Result result) { std::move(result).operator co_await(); };

/// A future or a thread, whose work may still be running.
template <class Result>
concept running_result =
    requires(Result result) { result.wait(); } || requires(Result result) { result.joinable(); };

namespace detail {

template <class Function, class... Args>
using result_of = std::remove_cvref_t<std::invoke_result_t<Function&, Args...>>;

}  // namespace detail

/// A callable that has finished its work when it returns: it is not a coroutine, and returns nothing to
/// await.
template <class Function, class... Args>
concept blocking =
    std::invocable<Function&, Args...> &&
    !coroutine_result<detail::result_of<Function, Args...>, Args...> &&  // Pass an ordinary function.
    !awaitable_result<detail::result_of<Function, Args...>> &&           // Pass an ordinary function.
    !running_result<detail::result_of<Function, Args...>>;               // Wait for it before you return.

/// A blocking callable whose result Vow discards. It can therefore fail only with an exception.
template <class Function, class... Args>
concept fails_by_throwing = blocking<Function, Args...> &&
                            !may_report_failure<detail::result_of<Function, Args...>>;  // Throw to fail.

/// A callable that cannot change or move its captured copies, so each attempt starts with the same values.
template <class Function, class... Args>
concept repeatable = std::invocable<const std::remove_reference_t<Function>&, Args...>;  // Remove `mutable`.

/// The body of a transaction that may be retried, and whose result decides the outcome (see tx/decision.h).
template <class Function, class... Args>
concept transaction_body =
    blocking<Function, Args...> && repeatable<Function, Args...> &&
    !std::same_as<detail::result_of<Function, Args...>, bool>;  // Use vow::commit_with() or rollback_with().

/// A `std::function<void(Args...)>` that rejects a coroutine, a future or a status, instead of discarding it.
template <class... Args>
class blocking_function : public std::function<void(Args...)> {
 public:
  /// Constructs an empty function.
  blocking_function(std::nullptr_t = nullptr) {}
  /// Wraps a callable.
  template <fails_by_throwing<Args...> Function>
  blocking_function(Function callable) : std::function<void(Args...)>(std::move(callable)) {}
};

}  // namespace vow
