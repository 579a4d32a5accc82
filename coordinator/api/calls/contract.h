// What thrift/client.thrift says of a call and of a field. The build writes it to thrift/gen/client/fields.h:
//
//   methods::vote            the Method of each call
//   fields_of(vote)          the Fields of each struct
//   visit_fields(vote, f)    calls f(field, value, is_set) for each field, until it returns false
//   fill_fields(vote, f)     likewise, but f(field, value, mark_as_set) may change the value
//   words_of(ballot)         the names of an enumeration's values, by number
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "thrift/gen/client/client_types.h"

namespace vow::api {

struct Field {
  std::string_view name;
  bool is_needed = false;    // it is neither optional nor has a default
  bool is_optional = false;  // it is written only if it is set
  bool is_as_text = false;   // a number that JSON has as a text
  bool is_json = false;      // a text that is JSON: it stands there as it is
  std::uint64_t min = 0;     // of a number, or of a text's bytes
  std::uint64_t max = 0;
  std::uint64_t count = 0;  // how many elements a list may have
  bool (*check)(const std::string&) = nullptr;
  // For error messages: "a whole number from 1 to 10000". The two differ in a list.
  std::string_view expected, expected_of_value;
};

struct Method {
  std::string_view name;
  std::string_view verb;  // of HTTP; empty: it is not offered there
  std::string_view path;  // "/v1/transactions/{xid}/votes"
  std::string_view role;
  bool is_harmless_again = false;  // the call may simply be repeated if there is no answer
  bool is_leader_only = false;     // other nodes reject the call without running its handler
  std::span<const Field> takes;
};

// The values of the annotation `check`.
[[nodiscard]] bool is_xid(const std::string& text);
[[nodiscard]] bool is_saga(const std::string& text);
[[nodiscard]] bool is_branch(const std::string& text);
[[nodiscard]] bool is_node(const std::string& text);
[[nodiscard]] bool is_address(const std::string& text);
[[nodiscard]] bool is_name(const std::string& text);
[[nodiscard]] bool is_state(const std::string& text);

template <class T>
constexpr bool is_list = false;
template <class T>
constexpr bool is_list<std::vector<T>> = true;

}  // namespace vow::api
