// Serves the files of the console.
#include <fmt/format.h>

#include "coordinator/api/console/files.h"
#include "coordinator/api/http/route.h"
#include "coordinator/common/base/strings.h"

namespace vow::http {
namespace {

// Returns the Content-Security-Policy: only this node's files, no string-to-markup conversion, and access to
// other members only for the liveness probe used in failover.
std::string content_security_policy(const machine::Members& members) {
  std::string policy =
      "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; base-uri 'none'; form-action "
      "'none'; "
      "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self'";
  for (const auto& [node, addresses] : members)
    if (is_plain_address(addresses.http)) policy += fmt::format(" http://{}/livez", addresses.http);
  return policy;
}

Response file_response(std::string_view name, const machine::Members& members = {}) {
  const auto file = console::files().find(name);
  if (file == console::files().end())
    return error_response(services::Error::Code::not_found,
                          fmt::format("the console has no file {}", quoted(name)));
  Response response;
  response.type = name.ends_with(".js")    ? "text/javascript"
                  : name.ends_with(".css") ? "text/css"
                  : name.ends_with(".svg") ? "image/svg+xml"
                                           : "text/html";
  response.type += "; charset=utf-8";
  response.body = file->second;
  response.headers.emplace_back("Content-Security-Policy", content_security_policy(members));
  return response;
}

}  // namespace

RouteResult console_page(const RouteContext& context) {
  // The policy would reveal the addresses of the members.
  if (!context.identity.caller->has_any(bit(access::Role::viewer))) return file_response("index.html");
  return query_loop(
      context, [](const services::Coordinator& coordinator) { return coordinator.members(); },
      [](const machine::Members& members) { return file_response("index.html", members); },
      [] { return file_response("index.html"); });
}

RouteResult console_file(const RouteContext& context) {
  return file_response(context.parameters.front().second);
}

}  // namespace vow::http
