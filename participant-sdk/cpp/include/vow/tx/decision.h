/// @file
/// The results with which a transaction's body commits or rolls back.
///
/// @code
/// const bool is_sold = client.run("buy", [&](vow::tx& tx) {
///   charge(tx);
///   if (!reserve(tx)) return vow::rollback_with(false);
///   return vow::commit_with(true);
/// });
/// @endcode
///
/// | The body returns | The transaction |
/// |---|---|
/// | commit_with() or rollback_with() | Does as requested. client::run() returns the wrapped value |
/// | An error_status, such as `std::error_code` or `std::expected` | Rolls back if it holds an error. client::run() returns it |
/// | `bool` | Does not compile, because `false` may or may not mean a failure |
/// | Anything else, including a number, an enumerator and an empty `std::optional` | Commits |
#pragma once

#include <concepts>
#include <exception>
#include <system_error>
#include <type_traits>
#include <utility>

namespace vow {

/// A body's result together with the outcome that it requests.
template <class T>
struct [[nodiscard]] decision {
  T value;
  bool commits;
};

/// Returns a result that commits the transaction, whatever its value.
template <class T>
decision<T> commit_with(T value) {
  return {std::move(value), true};
}

/// Returns a result that rolls back the transaction without an exception. If the SDK has seen a transient failure in the
/// body, that failure takes the place of the result.
template <class T>
decision<T> rollback_with(T value) {
  return {std::move(value), false};
}

namespace detail {

template <class T>
inline constexpr bool is_decision = false;
template <class T>
inline constexpr bool is_decision<decision<T>> = true;

// std::expected, and the results of Boost.System and Boost.Outcome.
template <class T>
concept like_expected = requires(const T& result) {
  result.has_value();
  result.error();
};

// The statuses of Abseil, gRPC and RocksDB, and vow::result.
template <class T>
concept like_status = requires(const T& result) {
  { result.ok() } -> std::same_as<bool>;
};

// The types whose default value means success.
template <class T>
concept like_error_code = requires(const T& result) {
  result.category();
  result.message();
  T{} == result;
} || std::is_error_code_enum_v<T> || std::is_error_condition_enum_v<T> || std::same_as<T, std::exception_ptr>;

}  // namespace detail

/// A type that says whether an operation has failed: an error code, a `std::exception_ptr`, or a class with
/// `ok()`, or with `has_value()` and `error()`.
template <class T>
concept error_status = detail::like_expected<T> || detail::like_status<T> || detail::like_error_code<T>;

/// A result that may report a failure, and therefore must not be discarded.
template <class T>
concept may_report_failure = std::same_as<T, bool> || detail::is_decision<T> || error_status<T>;

namespace detail {

// Converts any result of a body to a decision.
template <class T>
auto decide(T result) {
  if constexpr (is_decision<T>) {
    return result;
  } else {
    bool commits = true;
    if constexpr (like_expected<T>) {
      commits = result.has_value();
    } else if constexpr (like_status<T>) {
      commits = result.ok();
    } else if constexpr (like_error_code<T>) {
      commits = result == T{};
    }
    return decision<T>{std::move(result), commits};
  }
}

template <class T>
struct decided {
  using type = T;
};
template <class T>
struct decided<decision<T>> {
  using type = T;
};

}  // namespace detail

}  // namespace vow
