/// @file
/// The trailing metadata of a service's error response. The status carries the message.
///
/// @verbatim
/// vow-retryable    "true" or "false"; its presence shows that the status comes from the service itself
/// vow-code         such as VOW-5012; empty if the error is not from Vow
/// vow-remedy-bin   the suggested fix
/// @endverbatim
#pragma once

#include <map>
#include <string>

#include <grpcpp/support/string_ref.h>

#include "vow/call.h"

namespace vow::grpc::detail {

inline constexpr const char* retryable_key = "vow-retryable";
inline constexpr const char* code_key = "vow-code";
inline constexpr const char* remedy_key = "vow-remedy-bin";

inline headers to_headers(const std::multimap<::grpc::string_ref, ::grpc::string_ref>& metadata) {
  headers result;
  for (const auto& [name, value] : metadata) {
    const std::string text(value.begin(), value.end());
    const auto [entry, is_new] = result.emplace(std::string(name.begin(), name.end()), text);

    // Pass on every tx_xid, so that the client can reject different ones.
    if (!is_new && entry->first == seata_header) entry->second += ',' + text;
  }
  return result;
}

}  // namespace vow::grpc::detail
