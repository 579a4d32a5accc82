#include "cli/client/context.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pwd.h>
#include <unistd.h>

#include "common/errors/codes.h"

#include "vow/client.h"

namespace vow::cli {
namespace {

CommandFailed invalid_endpoints(const Context& context, const AddressError& error) {
  return CommandFailed({error.message, context.endpoints.empty() ? "VOW_ENDPOINTS" : "--endpoints", "",
                        error.remedy, codes::invalid_arguments});
}

std::string cluster_names(const std::vector<ClusterEndpoints>& clusters) {
  std::vector<std::string> names;
  for (const ClusterEndpoints& cluster : clusters) names.push_back(cluster.name);
  return fmt::format("{}", fmt::join(names, ", "));
}

std::vector<ClusterEndpoints> selected_endpoints(const Context& context) {
  const std::string text = context.endpoints.empty() ? context.variable("VOW_ENDPOINTS") : context.endpoints;
  const auto all = split_clusters(text.empty() ? "127.0.0.1" : text);
  if (!all) throw invalid_endpoints(context, all.error());
  if (context.cluster.empty()) return *all;

  const auto named = std::ranges::find(*all, context.cluster, &ClusterEndpoints::name);
  if (named != all->end()) return {*named};

  const std::string remedy = all->front().name.empty()
                                 ? "Name the clusters: --endpoints 'a=HOST,HOST;b=HOST,HOST'."
                                 : fmt::format("Use one of: {}.", cluster_names(*all));
  throw CommandFailed({fmt::format("the endpoints have no cluster named '{}'", context.cluster), "--cluster",
                       "", remedy, codes::invalid_arguments});
}

// Loads the credentials from the flags, or else from the environment.
rpc::Credentials load_client_credentials(const Context& context, bool requires_tls) {
  const auto setting = [&](const std::string& flag, const char* name) {
    return flag.empty() ? context.variable(name) : flag;
  };
  const tls::Options& flags = context.tls_files;
  const tls::Options files{.ca_file = setting(flags.ca_file, "VOW_CA_FILE"),
                           .cert_file = setting(flags.cert_file, "VOW_CERT_FILE"),
                           .key_file = setting(flags.key_file, "VOW_KEY_FILE")};
  // The server prefers a token, so one from the environment would override an explicit certificate.
  const std::string token = flags.cert_file.empty() ? context.variable("VOW_TOKEN") : "";

  const auto credentials = rpc::Credentials::load(files, token, requires_tls);
  if (!credentials) {
    throw CommandFailed({"cannot load the credentials", "", credentials.error(),
                         "Check VOW_CA_FILE, VOW_CERT_FILE, VOW_KEY_FILE and VOW_TOKEN, or their flags.",
                         codes::invalid_certificate_or_secret});
  }
  return *credentials;
}

}  // namespace

std::string Context::variable(const std::string& name) const {
  const auto found = environment.find(name);
  return found == environment.end() ? std::string() : found->second;
}

Client Context::client() const {
  const std::vector<ClusterEndpoints> listed = selected_endpoints(*this);
  if (listed.size() > 1) {
    throw CommandFailed({"this subcommand requires --cluster", "", "the endpoints list several clusters",
                         fmt::format("Add --cluster NAME, with one of: {}.", cluster_names(listed)),
                         codes::invalid_arguments});
  }

  const std::string& endpoint_list = listed.front().addresses;
  const bool requires_tls = endpoint_list.find("https://") != std::string::npos;
  const rpc::Credentials credentials = load_client_credentials(*this, requires_tls);

  const auto addresses = parse_node_addresses(endpoint_list);
  if (!addresses) throw invalid_endpoints(*this, addresses.error());
  return Client({.endpoints = *addresses, .credentials = credentials});
}

client_options Context::sdk_options() const {
  const rpc::Credentials credentials = client().credentials();
  return {.ca_file = credentials.files.ca_file,
          .cert_file = credentials.files.cert_file,
          .key_file = credentials.files.key_file,
          .token = credentials.token,
          .log = [](log_level, std::string_view) {}};  // A command's final error has the cause.
}

std::vector<Context> Context::clusters() const {
  const std::vector<ClusterEndpoints> listed = selected_endpoints(*this);
  std::vector<Context> contexts(listed.size(), *this);
  for (std::size_t i = 0; i < listed.size(); ++i) {
    contexts[i].cluster = listed[i].name;
    if (listed.size() > 1) contexts[i].report_prefix = fmt::format("cluster {}: ", listed[i].name);
  }
  return contexts;
}

void Context::require_reason(const std::string& action) const {
  if (reason.find_first_not_of(" \t") != std::string::npos) return;
  throw CommandFailed({fmt::format("cannot {} without a reason", action), "--reason",
                       "admin actions are logged with the operator's name and reason",
                       "Add --reason \"...\".", codes::invalid_arguments});
}

void Context::print(const json::Value& value, const std::string& text) const {
  out << (as_json() ? pretty(value) : text);
}

void Context::report(const Diagnostic& diagnostic) const {
  Diagnostic prefixed = diagnostic;
  prefixed.message.insert(0, report_prefix);
  err << (as_json() ? to_json_line(prefixed) : to_string(prefixed)) << "\n";
}

std::string operator_identity() {
  std::array<char, 256> host{};
  if (::gethostname(host.data(), host.size() - 1) != 0) host.front() = '?';
  // Containers often run under a UID that has no user name.
  const passwd* user = ::getpwuid(::geteuid());
  return fmt::format("{}@{}", user != nullptr ? user->pw_name : std::to_string(::geteuid()), host.data());
}

}  // namespace vow::cli
