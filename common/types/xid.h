// The transaction id. It encodes which leader may decide the transaction and until when, so that beginning a
// transaction needs no coordination.
//
//    cluster_id   32 bits   generated at cluster bootstrap
//    term         28 bits   of the leader that opened the session; only it may decide the transaction
//    begin        42 bits   milliseconds since the Unix epoch, by that leader's clock
//    timeout      18 bits   seconds
//    epoch        24 bits   replicated before the xid was created; reveals lost history (state/txn/epochs.h)
//    session      28 bits   unique within the term; the top bit marks a registered transaction
//    sequence     28 bits   unique within the session
//
// The 200 bits are encoded in this order as 40 characters of lowercase base32hex (0-9a-v), so the strings
// sort by begin time within a cluster and term.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/limits.h"

namespace vow::txn {

// A session id: the leader's term and the session's index in that term, 28 bits each. The term keeps sessions
// of different leaders distinct. Inside the leader, the same type also holds a *local number*, which is the
// index alone; see LeaderContext::local_session().
using SessionNumber = Number<struct SessionKind>;

struct Xid {
  std::uint32_t cluster_id = 0;
  std::uint32_t epoch = 0;
  std::uint32_t term = 0;
  std::uint32_t timeout_s = 0;
  std::uint64_t begin_ms = 0;
  std::uint32_t session = 0;
  std::uint32_t sequence = 0;

  static constexpr std::uint32_t max_epoch = (1u << 24) - 1;
  static constexpr std::uint32_t max_term = limits::max_term;
  static constexpr std::uint64_t max_begin_ms = (1ull << 42) - 1;
  // The latest plausible clock reading (in 2108). It leaves a year for a term's clock to advance before
  // `begin_ms` overflows.
  static constexpr std::uint64_t max_clock_ms = max_begin_ms - 366ull * 24 * 3600 * 1000;
  static constexpr std::uint32_t max_timeout_s = (1u << 18) - 1;
  static constexpr std::uint32_t max_session = (1u << 28) - 1;
  static constexpr std::uint32_t registered_bit = 1u << 27;  // of `session`
  static constexpr std::uint32_t max_native_session = registered_bit - 1;
  static constexpr std::uint32_t max_sequence = (1u << 28) - 1;
  static constexpr std::size_t text_size = 40;

  // Returns whether the whole transaction is replicated (state/registered), and not only its decision.
  [[nodiscard]] bool is_registered() const { return (session & registered_bit) != 0; }
  [[nodiscard]] Term deciding_term() const { return Term(term); }
  [[nodiscard]] std::uint64_t deadline_ms() const { return begin_ms + timeout_s * std::uint64_t{1000}; }

  bool operator==(const Xid&) const = default;
  // Orders xids like their string form.
  std::strong_ordering operator<=>(const Xid& other) const;
};

inline constexpr std::uint64_t max_session_number = std::uint64_t{Xid::max_term} << 28 | Xid::max_session;
[[nodiscard]] constexpr SessionNumber session_number(Term term, std::uint32_t index) {
  return SessionNumber(term.value() << 28 | index);
}
[[nodiscard]] constexpr Term session_term(SessionNumber session) { return Term(session.value() >> 28); }
// Returns the session's index within its term, as stored in Xid::session.
[[nodiscard]] constexpr std::uint32_t session_index(SessionNumber session) {
  return static_cast<std::uint32_t>(session.value() & Xid::max_session);
}

[[nodiscard]] std::string to_string(const Xid& xid);
// Returns nullopt unless `text` is in the format of to_string().
[[nodiscard]] std::optional<Xid> parse_xid(std::string_view text);

}  // namespace vow::txn

template <>
struct std::hash<vow::txn::Xid> {
  // Deliberately not noexcept: libstdc++ hash tables then cache each hash instead of recomputing it while
  // probing.
  std::size_t operator()(const vow::txn::Xid& xid) const;
};
