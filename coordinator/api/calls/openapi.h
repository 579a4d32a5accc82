// The description of the HTTP interface, as thrift/openapi.py has written it during the build.
#pragma once

#include <string_view>

namespace vow::api {

extern const std::string_view openapi;

}  // namespace vow::api
