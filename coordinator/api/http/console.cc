// Serves the files of the console, and its login.
#include <fmt/format.h>

#include "common/base/strings.h"
#include "coordinator/api/console/files.h"
#include "coordinator/api/http/route.h"

namespace vow::http {
namespace {

// Allows only this node's files, and no conversion of strings to markup. The last source is the liveness
// probe used in failover, with the scheme of the page. It names no members, because the page is served
// without credentials.
constexpr const char* content_security_policy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'; "
    "connect-src 'self' *:*/livez";

std::string media_type_of(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript";
  if (name.ends_with(".css")) return "text/css";
  if (name.ends_with(".svg")) return "image/svg+xml";
  return "text/html";
}

Response file_response(std::string_view name) {
  const auto file = console::files().find(name);
  if (file == console::files().end()) {
    return error_response(services::Error::Code::not_found,
                          fmt::format("the console has no file {}", vow::quoted(name)));
  }

  Response response;
  response.type = media_type_of(name) + "; charset=utf-8";
  response.body = file->second;
  response.headers.emplace_back("Content-Security-Policy", content_security_policy);
  return response;
}

// Sets the cookie until the browser closes, or deletes it if `token` is empty.
Response cookie_response(std::string_view token) {
  return {.body = "{}\n",
          .headers = {{"Set-Cookie", fmt::format("{}={}; Path=/; Secure; HttpOnly; SameSite=Strict{}",
                                                 token_cookie, token, token.empty() ? "; Max-Age=0" : "")}}};
}

}  // namespace

RouteResult console_page(const RouteContext&) { return file_response("index.html"); }

RouteResult console_file(const RouteContext& context) {
  return file_response(context.parameters.front().second);
}

RouteResult console_login(const RouteContext& context) {
  // The router has verified the header if the caller has a token ID.
  const std::string_view credentials = context.request.header("authorization");
  if (credentials.empty() || context.identity.caller->token_id.empty()) {
    return error_response(services::Error::Code::invalid,
                          "a login requires a node with TLS and the header Authorization: Bearer TOKEN");
  }

  const std::string_view token = trim_blanks(credentials.substr(credentials.find(' ') + 1));
  return cookie_response(token);
}

RouteResult console_logout(const RouteContext&) { return cookie_response(""); }

}  // namespace vow::http
