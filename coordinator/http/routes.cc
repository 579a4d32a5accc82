#include <set>

#include <fmt/format.h>

#include "coordinator/calls/openapi.h"
#include "coordinator/http/route.h"

namespace vow::http {
namespace {

Answer openapi(const RequestContext&) {
  static const std::string description = calls::openapi();
  Response response;
  response.body = description;
  return response;
}

const std::vector<Route>& routes() {
  static const std::vector<Route> all = [] {
    std::vector<Route> made{{"GET", "/", console_page},   {"GET", "/console/{file}", console_file},
                            {"GET", "/livez", livez},     {"GET", "/readyz", readyz},
                            {"GET", "/metrics", metrics}, {"GET", "/v1/openapi.json", openapi}};
    for (const calls::Method& method : calls::Contract::of_clients().methods()) {
      if (!method.verb.empty())
        made.push_back({method.verb, method.path, carry_out, calls::find_call(method.name)});
    }
    return made;
  }();
  return all;
}

// Whether the path matches the pattern. If it does, `captured` has the values of its {names}.
bool matches(std::string_view pattern, const std::vector<std::string>& segments,
             std::vector<std::pair<std::string, std::string>>& captured) {
  captured.clear();
  for (const std::string& segment : segments) {
    if (pattern.empty()) return false;
    pattern.remove_prefix(1);
    const std::string_view part = pattern.substr(0, pattern.find('/'));
    pattern.remove_prefix(part.size());
    if (part.starts_with('{')) {
      captured.emplace_back(part.substr(1, part.size() - 2), segment);
    } else if (part != segment) {
      return false;
    }
  }
  return pattern.empty();
}

}  // namespace

Found find_route(std::string_view verb, const std::vector<std::string>& segments) {
  Found found;
  std::set<std::string_view> allowed;
  std::vector<std::pair<std::string, std::string>> captured;
  for (const Route& route : routes()) {
    if (!matches(route.pattern, segments, captured)) continue;
    allowed.insert(route.verb);
    // Whatever answers GET also answers HEAD.
    if (route.verb == verb || (verb == "HEAD" && route.verb == "GET")) {
      found.route = &route;
      found.captured = captured;
    }
  }
  found.allowed = fmt::format("{}", fmt::join(allowed, ", "));
  return found;
}

}  // namespace vow::http
