/// @file
/// Compile-time checks that a body or callback is not a coroutine. Vow treats a function's return as the end
/// of its work, so it would commit before a coroutine has run. From a coroutine, pass an ordinary function to
/// client::run_async() or client::serve_async(), or to their wrappers in asio.h.
#pragma once

#include <concepts>
#include <coroutine>
#include <cstddef>
#include <functional>
#include <type_traits>
#include <utility>

namespace vow {

/// The return type of a coroutine with these parameters.
template <class Result, class... Args>
concept coroutine_result =
    !std::is_void_v<Result> && requires { typename std::coroutine_traits<Result, Args...>::promise_type; };

/// A result whose work may not start until it is awaited.
template <class Result>
concept awaitable_result = requires(Result result) { result.await_ready(); } ||
                           requires(Result result) { std::move(result).operator co_await(); };

/// A callable that has finished its work when it returns: it is not a coroutine, and returns nothing to
/// await.
template <class Function, class... Args>
concept blocking =
    std::invocable<Function&, Args...> &&
    !coroutine_result<std::remove_cvref_t<std::invoke_result_t<Function&, Args...>>, Args...> &&
    !awaitable_result<std::invoke_result_t<Function&, Args...>>;

/// A `std::function<void(Args...)>` that rejects a coroutine, instead of discarding its result.
template <class... Args>
class blocking_function : public std::function<void(Args...)> {
 public:
  /// Constructs an empty function.
  blocking_function(std::nullptr_t = nullptr) {}
  /// Wraps a callable.
  template <blocking<Args...> Function>
  blocking_function(Function callable) : std::function<void(Args...)>(std::move(callable)) {}
};

}  // namespace vow
