#include "coordinator/cli/client/context.h"

#include <array>

#include <fmt/format.h>
#include <pwd.h>
#include <unistd.h>

namespace vow::cli {

std::string Context::variable(const std::string& name) const {
  const auto found = environment.find(name);
  return found == environment.end() ? std::string() : found->second;
}

Client Context::client() const {
  const std::string endpoint_list = endpoints.empty() ? variable("VOW_ENDPOINTS") : endpoints;
  const auto addresses = parse_node_addresses(endpoint_list.empty() ? "127.0.0.1" : endpoint_list);
  const auto setting = [this](const std::string& flag, const char* name) {
    return flag.empty() ? variable(name) : flag;
  };
  const auto credentials = rpc::Credentials::load(
      {setting(tls_files.ca_file, "VOW_CA_FILE"), setting(tls_files.cert_file, "VOW_CERT_FILE"),
       setting(tls_files.key_file, "VOW_KEY_FILE")},
      variable("VOW_TOKEN"), endpoint_list.find("https://") != std::string::npos);
  if (!credentials) {
    throw CommandFailed({"cannot load the credentials", "", credentials.error(),
                         "Check VOW_CA_FILE, VOW_CERT_FILE, VOW_KEY_FILE and VOW_TOKEN, or their flags.",
                         "VOW-1015"});
  }
  if (addresses) return Client({.endpoints = *addresses, .credentials = *credentials});
  throw CommandFailed({addresses.error().message, endpoints.empty() ? "VOW_ENDPOINTS" : "--endpoints", "",
                       addresses.error().remedy, "VOW-4005"});
}

void Context::require_reason(const std::string& action) const {
  if (reason.find_first_not_of(" \t") != std::string::npos) return;
  throw CommandFailed({fmt::format("cannot {} without a reason", action), "--reason",
                       "admin actions are logged with the operator's name and reason",
                       "Add --reason \"...\".", "VOW-4002"});
}

void Context::print(const json::Value& value, const std::string& text) const {
  out << (as_json() ? pretty(value) : text);
}

void Context::report(const Diagnostic& diagnostic) const {
  err << (as_json() ? to_json_line(diagnostic) : to_string(diagnostic)) << "\n";
}

std::string operator_identity() {
  std::array<char, 256> host{};
  if (::gethostname(host.data(), host.size() - 1) != 0) host.front() = '?';
  // Containers often run under a UID that has no user name.
  const passwd* user = ::getpwuid(::geteuid());
  return fmt::format("{}@{}", user != nullptr ? user->pw_name : std::to_string(::geteuid()), host.data());
}

}  // namespace vow::cli
