// Metadata of the calls and fields in thrift/client.thrift. The build generates thrift/gen/client/fields.h
// with:
//
//    methods::vote            the Method of each call
//    fields_of(vote)          the Fields of a struct
//    visit_fields(vote, f)    calls f(field, value, is_set) for each field until f returns false
//    fill_fields(vote, f)     the same, but f(field, value, mark_as_set) may modify the value
//    enum_names(vote_kind)       the enumerator names, by number
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/state/access/grant.h"
#include "thrift/gen/client/client_types.h"

namespace vow::api {

struct Field {
  std::string_view name;
  std::int16_t id = 0;
  bool is_required = false;   // not optional and without a default
  bool is_optional = false;   // encoded only if set
  bool as_string = false;     // a number encoded as a JSON string
  bool is_json = false;       // a string that holds JSON and is embedded unquoted
  bool is_post_only = false;  // not accepted in a GET request
  std::int64_t min = 0;       // range of a number or of a string's length
  std::uint64_t max = 0;
  std::uint64_t count = 0;  // maximum list length
  bool (*check)(const std::string&) = nullptr;
  // Descriptions for error messages, such as "an integer from 1 to 10000". They differ only for lists.
  std::string_view expected, expected_element;
};

struct Method {
  std::string_view name;
  std::string_view verb;        // HTTP method; empty if the call is Thrift-only
  std::string_view path;        // "/v1/transactions/{xid}/votes"
  bool is_idempotent = false;   // safe to retry after a timeout
  bool is_leader_only = false;  // other nodes reject the call without running its handler
  bool is_public = false;       // needs no credentials
  access::Roles roles = 0;      // the caller needs one of these; 0 if any principal may call
  bool prefers_leader = false;  // a follower forwards the HTTP call if it can
  bool is_reserved = false;     // may use the reserved capacity
  bool is_expensive = false;    // the response may be large
  std::size_t index = 0;        // position in the IDL
  std::span<const Field> request_fields;
};

// Validators for the `check` annotation.
[[nodiscard]] bool is_xid(const std::string& text);
[[nodiscard]] bool is_saga(const std::string& text);
[[nodiscard]] bool is_cursor(const std::string& text);
[[nodiscard]] bool is_branch(const std::string& text);
[[nodiscard]] bool is_step_branch(const std::string& text);
[[nodiscard]] bool is_node(const std::string& text);
[[nodiscard]] bool is_address(const std::string& text);
[[nodiscard]] bool is_name(const std::string& text);
[[nodiscard]] bool is_identifier(const std::string& text);
[[nodiscard]] bool is_state(const std::string& text);
[[nodiscard]] bool is_role(const std::string& text);
[[nodiscard]] bool is_principal(const std::string& text);
[[nodiscard]] bool is_pattern(const std::string& text);
[[nodiscard]] bool is_label(const std::string& text);

template <class T>
constexpr bool is_list = false;
template <class T>
constexpr bool is_list<std::vector<T>> = true;

}  // namespace vow::api
