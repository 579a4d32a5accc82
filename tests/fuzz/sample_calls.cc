#include "tests/fuzz/sample_calls.h"

#include "common/base/check.h"
#include "common/net/message.h"
#include "coordinator/api/calls/json.h"
#include "thrift/gen/client/Coordinator.h"
#include "thrift/gen/client/calls.h"

namespace vow::fuzz {
namespace {

std::string sample_string(const api::Field& field) {
  if (field.is_json) return std::string(sample_saga);
  if (field.name == "rows") return std::string(16, 'r');
  if (field.check == api::is_branch || field.check == api::is_step_branch) return "-0_0";
  for (const std::string_view text : std::initializer_list<std::string_view>{
           "db", sample_xid, "2", "node:7401", "open", "viewer", "cert:a", "a=b"}) {
    api::ValidationError error;
    if (api::is_within_limits(field, std::string(text), error)) return std::string(text);
  }
  check_failed(__FILE__, __LINE__, "a sample", fmt::format("no sample is valid for {}", field.name));
}

template <class T>
void fill_sample(const api::Field& field, T& value) {
  if constexpr (std::is_enum_v<T>) {
    value = static_cast<T>(api::enum_names(value).begin()->first);
  } else if constexpr (std::is_integral_v<T>) {
    value = static_cast<T>(std::max<std::int64_t>(field.min, 1));
  } else if constexpr (std::is_same_v<T, std::string>) {
    value = sample_string(field);
  } else if constexpr (api::is_list<T>) {
    fill_sample(field, value.emplace_back());
  } else {
    api::fill_fields(value, [](const api::Field& member, auto& inner, auto mark_as_set) {
      mark_as_set();
      fill_sample(member, inner);
      return true;
    });
  }
}

template <class Arguments>
SampleCall sample_call(const char* name) {
  Arguments arguments;
  fill_sample({}, arguments.request);
  SampleCall call{name, {}, {}};
  net::MessageWriter().write(call.thrift_message, apache::thrift::protocol::T_CALL, name, 1, arguments);
  if constexpr (api::is_list<decltype(arguments.request)>)
    call.json = api::to_json(arguments.request.front());
  else
    call.json = api::to_json(arguments.request);
  return call;
}

}  // namespace

std::vector<SampleCall> sample_calls() {
#define VOW_SAMPLE_CALL(name, ...) sample_call<wire::Coordinator_##name##_args>(#name),
  return {VOW_CALLS(VOW_SAMPLE_CALL)};
}

}  // namespace vow::fuzz
