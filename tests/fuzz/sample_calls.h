// A valid request for each call in thrift/client.thrift, derived from the limits of its fields.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace vow::fuzz {

inline constexpr std::string_view sample_xid = "0000009g000005hnjpd00000o0000f0000080001";
// The definition is also valid as its own input.
inline constexpr std::string_view sample_saga =
    R"({"name":"trip","timeout":"10m","input":{"city":"Oslo","steps":[1,2]},"steps":[)"
    R"({"name":"hotel","call":"hotels/book","input":{"first":"$.input.steps.0","price":"$$.99"}},)"
    R"({"name":"flight","call":"POST http://[::1]:80/book?a=b","compensate":"DELETE https://flights/1","after":[],)"
    R"("retry":{"max_attempts":3,"initial_backoff":"1s","max_backoff":"2m"}},)"
    R"({"name":"pay","call":"payments/charge","input":["$.steps.hotel.price"],"after":["hotel","flight"],"pivot":true},)"
    R"({"name":"mail","call":"mailer/send"}]})";

struct SampleCall {
  std::string name;
  std::string thrift_message;
  std::string json;  // of one request, if the call is a batch
};

[[nodiscard]] std::vector<SampleCall> sample_calls();

}  // namespace vow::fuzz
