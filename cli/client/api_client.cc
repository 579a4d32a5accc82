#include "cli/client/api_client.h"

#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <optional>

#include <Poco/URI.h>
#include <curl/curl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/client/addresses.h"
#include "cli/errors/catalog.h"
#include "common/errors/codes.h"
#include "common/json/text.h"
#include "common/rpc/channel.h"
#include "common/rpc/client.h"

namespace vow::cli {
namespace {

std::string url_encoded(const std::string& text) {
  std::string out;
  Poco::URI::encode(text, "/?#&=+%", out);
  return out;
}

// Returns the error in a response, unless the response is not Vow's (a proxy's, say) or has an unknown code.
std::optional<wire::Error> parse_error_response(const std::string& body) {
  const auto object = json::Text::parse_body(body);
  if (!object || !object->find("code")) return std::nullopt;

  wire::Error api_error;
  api::ValidationError parse_error;
  const bool is_parsed = api::from_json<api::ParseMode::lenient>(*object, api_error, parse_error);
  if (!is_parsed) return std::nullopt;
  return api_error;
}

std::string remedy_for(wire::ErrorCode::type code) {
  switch (code) {
    case wire::ErrorCode::overloaded:
      return "The request had no effect. Retry in a few seconds.";
    case wire::ErrorCode::not_ready:
      return "The request had no effect. Retry in a few seconds, unless the node waits for an operator.";
    case wire::ErrorCode::not_leader:
      return "The request had no effect. Retry in a few seconds, or list all nodes in --endpoints.";
    case wire::ErrorCode::not_found:
      return "Check the ID with `vow tx list`, `vow saga list` or `vow cluster members`.";
    case wire::ErrorCode::unauthenticated:
      return "The request had no effect. Check the client certificate or token.";
    case wire::ErrorCode::forbidden:
      return "The request had no effect. Use credentials with the required rights.";
    case wire::ErrorCode::wrong_cluster:
      return "The request had no effect. Add the home cluster to --endpoints, and omit --cluster.";
    case wire::ErrorCode::unknown:
      return "The request may have taken effect. Check before retrying.";
    default:
      return {};
  }
}

CommandFailed outcome_unknown(const std::string& error_prefix, const std::string& node,
                              const std::string& cause) {
  return CommandFailed({error_prefix, node, cause, remedy_for(wire::ErrorCode::unknown), codes::no_response},
                       Exit::unknown);
}

CommandFailed rejection(const std::string& error_prefix, const std::string& node, int status,
                        const std::optional<wire::Error>& api_error) {
  if (!api_error) {
    return CommandFailed(
        {error_prefix, node, fmt::format("unexpected HTTP status {}", status), "", codes::invalid_response});
  }

  const std::string code = to_string(api_error->code);
  // The verdict VOW-2010 has the same name.
  const Explanation* entry =
      find_explanation(api_error->code == wire::ErrorCode::wrong_cluster ? codes::api_wrong_cluster : code);
  const std::string catalog_code = entry == nullptr ? codes::invalid_response : std::string(entry->code);
  const std::string& cause = api_error->message.empty() ? code : api_error->message;
  const Exit exit = api_error->code == wire::ErrorCode::unknown ? Exit::unknown : Exit::error;
  return CommandFailed({error_prefix, node, cause, remedy_for(api_error->code), catalog_code}, exit);
}

// Returns the error for a request that reached no node. Each failure has an address and a cause.
CommandFailed no_node_reachable(const std::string& error_prefix, bool uses_tls,
                                const std::vector<std::pair<Endpoint, std::string>>& failures) {
  std::vector<std::string> lines;
  for (const auto& [node, cause] : failures) lines.push_back(fmt::format("{}: {}", to_string(node), cause));

  // A node that rejects a certificate may just close the connection, so any failure can be one of TLS.
  const char* const remedy =
      uses_tls
          ? "Check that --endpoints names a running node with TLS by a host in its certificate, and check "
            "VOW_CA_FILE, VOW_CERT_FILE and VOW_KEY_FILE."
          : "Check --endpoints, or start a local node with `vow serve --dev`. If the node uses TLS, set "
            "VOW_CA_FILE.";
  return CommandFailed({error_prefix, "", fmt::format("no node is reachable: {}", fmt::join(lines, "; ")),
                        remedy, codes::no_node_reachable});
}

// Returns an address that the responding node advertises for itself.
Result<Endpoint, std::string> own_address(const wire::ClusterInfo& cluster,
                                          std::string wire::MemberInfo::* field, const std::string& host) {
  const auto self = std::ranges::find(cluster.members, cluster.node, &wire::MemberInfo::node);
  return parse_advertised(self == cluster.members.end() ? std::string() : (*self).*field, host);
}

void set_curl_tls_options(CURL* handle, const tls::Options& files) {
  curl_easy_setopt(handle, CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
  if (!files.ca_file.empty()) {
    // Trust only these authorities, and not those of the system as well.
    curl_easy_setopt(handle, CURLOPT_CAINFO, files.ca_file.c_str());
    curl_easy_setopt(handle, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  if (!files.cert_file.empty()) {
    curl_easy_setopt(handle, CURLOPT_SSLCERT, files.cert_file.c_str());
    curl_easy_setopt(handle, CURLOPT_SSLKEY, files.key_file.c_str());
  }
}

// The write callback of libcurl. `body` points to a string.
std::size_t append_curl_output(char* bytes, std::size_t, std::size_t count, void* body) {
  static_cast<std::string*>(body)->append(bytes, count);
  return count;
}

}  // namespace

Client::HttpRequest Client::encode(const api::Method& method, const std::string& fields,
                                   const std::string& defaults) {
  HttpRequest request{std::string(method.verb), std::string(method.path)};
  // Keep the values as text instead of decoding them. The coordinator compares the content of starts that
  // have the same key, so re-encoding must not change it.
  const json::Text values = *json::Text::parse(fields, json::max_document_depth);
  const json::Text default_values = *json::Text::parse(defaults);

  std::string query;
  for (const api::Field& field : method.request_fields) {
    const std::string key(field.name);
    const std::optional<json::Text> value = values.find(key);
    if (!value) continue;
    const std::optional<json::Text> default_value = default_values.find(key);
    const bool is_default = default_value && default_value->view() == value->view();

    // A field goes into the path if that has a placeholder for it, and otherwise into the query or the body.
    const std::string placeholder = "{" + key + "}";
    const std::size_t position = request.target.find(placeholder);
    if (position != std::string::npos) {
      request.target.replace(position, placeholder.size(), url_encoded(value->to_string()));
      continue;
    }
    if (is_default && !field.is_required) continue;
    if (request.method == "GET") {
      query += fmt::format("{}{}={}", query.empty() ? '?' : '&', key, url_encoded(value->to_string()));
    } else {
      json::add_member(request.body, key, value->view());
    }
  }

  request.target += query;
  if (request.method != "GET" && request.body.empty()) request.body = "{}";
  return request;
}

Result<Client::HttpResponse, Client::NoResponse> Client::exchange(const Endpoint& node,
                                                                  const HttpRequest& request,
                                                                  std::chrono::milliseconds timeout) const {
  const std::unique_ptr<CURL, void (*)(CURL*)> handle(curl_easy_init(), curl_easy_cleanup);
  const auto set = [&](CURLoption option, auto value) { curl_easy_setopt(handle.get(), option, value); };

  // Set the headers. The empty Expect header keeps libcurl from waiting for "100 Continue".
  std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(nullptr, curl_slist_free_all);
  const auto add_header = [&](const std::string& line) {
    headers.reset(curl_slist_append(headers.release(), line.c_str()));
  };
  const rpc::Credentials& credentials = options_.credentials;
  add_header("Content-Type: application/json");
  add_header("Expect:");
  if (!request.member.empty()) add_header("Vow-Member: " + request.member);
  if (!credentials.token.empty()) add_header("Authorization: Bearer " + credentials.token);
  set(CURLOPT_HTTPHEADER, headers.get());

  // Connect directly, whatever proxy the environment names, and send the path as it is.
  set(CURLOPT_URL, (url(node) + request.target).c_str());
  set(CURLOPT_PATH_AS_IS, 1L);
  set(CURLOPT_PROXY, "");
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(options_.connect_timeout.count()));
  set(CURLOPT_TIMEOUT_MS, static_cast<long>(timeout.count()));
  set_curl_tls_options(handle.get(), credentials.files);
  if (request.method != "GET") {
    set(CURLOPT_POSTFIELDS, request.body.c_str());
    set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  }

  HttpResponse response;
  std::array<char, CURL_ERROR_SIZE> error{};
  set(CURLOPT_ERRORBUFFER, error.data());
  set(CURLOPT_WRITEDATA, &response.body);
  set(CURLOPT_WRITEFUNCTION, &append_curl_output);

  const CURLcode result = curl_easy_perform(handle.get());
  long status = 0;
  long sent_bytes = 0;
  curl_easy_getinfo(handle.get(), CURLINFO_RESPONSE_CODE, &status);
  curl_easy_getinfo(handle.get(), CURLINFO_REQUEST_SIZE, &sent_bytes);
  response.status = static_cast<int>(status);
  if (result == CURLE_OK) return response;

  // Record whether any part of the request was sent. If so, it may have taken effect.
  NoResponse failure{
      .cause = {}, .may_have_arrived = sent_bytes > 0, .timed_out = result == CURLE_OPERATION_TIMEDOUT};
  if (!failure.timed_out) {
    failure.cause = error.front() != 0 ? error.data() : curl_easy_strerror(result);
  } else if (failure.may_have_arrived) {
    failure.cause = fmt::format("timed out after {} s", timeout.count() / 1000);
  } else {
    failure.cause = "connection timed out";
  }
  return Failure{std::move(failure)};
}

std::string Client::url(const Endpoint& node) const {
  return (options_.credentials.tls ? "https://" : "http://") + to_string(node);
}

// The client port closes a connection that starts with an HTTP request. The probe is a separate GET because a
// closed connection would leave the outcome of any other request unknown.
void Client::detect_protocol(NodeAddress& address) const {
  if (address.protocol != NodeAddress::Protocol::unspecified || !address.port) return;
  const auto response = exchange(address.http(), {"GET", "/livez"}, options_.connect_timeout);
  if (response) {
    address.protocol = NodeAddress::Protocol::http;
  } else if (response.error().may_have_arrived && !response.error().timed_out) {
    address.protocol = NodeAddress::Protocol::client;
  }
}

Result<Endpoint, std::string> Client::resolve_http(NodeAddress& address) const {
  detect_protocol(address);
  if (address.protocol != NodeAddress::Protocol::client) return address.http();

  // The endpoint is a client port, on which the node reports its HTTP address.
  net::EventLoop loop;
  rpc::Channel channel(loop, options_.credentials.channel_to(address.client()));
  const auto cluster = rpc::Client(channel).show_cluster({}, options_.connect_timeout);
  if (!cluster) return Failure{cluster.error().message()};
  return own_address(*cluster, &wire::MemberInfo::http, address.host);
}

std::pair<std::string, Endpoint> Client::send(const std::vector<Endpoint>& nodes,
                                              const std::string& error_prefix,
                                              const HttpRequest& request) const {
  std::deque<Endpoint> pending(nodes.begin(), nodes.end());
  auto endpoint = nodes.empty() ? endpoints_.begin() : endpoints_.end();
  std::vector<std::pair<Endpoint, std::string>> unreachable;
  std::optional<CommandFailed> rejected;

  while (!pending.empty() || endpoint != endpoints_.end()) {
    if (pending.empty()) {
      // Endpoints are resolved one at a time, because each may need a request of its own.
      NodeAddress& address = *endpoint;
      ++endpoint;
      if (const auto http = resolve_http(address)) {
        pending.push_back(*http);
      } else {
        unreachable.emplace_back(address.client(), http.error());
      }
      continue;
    }

    const Endpoint node = pending.front();
    pending.pop_front();
    const auto response = exchange(node, request, options_.response_timeout);
    if (!response) {
      const NoResponse& failure = response.error();
      if (failure.may_have_arrived && request.method != "GET") {
        throw outcome_unknown(error_prefix, url(node),
                              "the request was sent but no response arrived: " + failure.cause);
      }
      unreachable.emplace_back(node, failure.cause);
      continue;
    }

    if (response->status >= 200 && response->status < 300) return {response->body, node};

    // A node's errors are JSON, except the one with which a TLS port rejects plain HTTP.
    if (response->status == 400 && !options_.credentials.tls && !parse_json(response->body)) {
      throw CommandFailed({error_prefix, url(node), "the node requires TLS",
                           "Set VOW_CA_FILE, and VOW_CERT_FILE with VOW_KEY_FILE, or VOW_TOKEN.",
                           codes::api_unauthenticated});
    }

    const auto api_error = parse_error_response(response->body);
    // A proxy may have forwarded the request before it failed.
    if (!api_error && response->status >= 500 && request.method != "GET") {
      throw outcome_unknown(error_prefix, url(node),
                            fmt::format("unexpected HTTP status {}", response->status));
    }

    rejected = rejection(error_prefix, url(node), response->status, api_error);
    // 421 and 503 from a node guarantee that the request had no effect, so another node can be tried.
    if (response->status != 421 && response->status != 503) break;
  }

  const bool uses_tls = options_.credentials.tls != nullptr;
  throw rejected.value_or(no_node_reachable(error_prefix, uses_tls, unreachable));
}

std::vector<Endpoint> Client::client_addresses(const std::string& error_prefix) const {
  std::vector<Endpoint> addresses;
  Diagnostic failure{error_prefix, "", "", "See `vow cluster status`.", codes::no_node_reachable};
  for (NodeAddress& address : endpoints_) {
    detect_protocol(address);
    if (address.protocol != NodeAddress::Protocol::http) {
      addresses.push_back(address.client());
      continue;
    }

    try {
      const auto cluster = call_nodes({address.http()}, error_prefix, calls::show_cluster, {});
      if (const auto own = own_address(cluster.body, &wire::MemberInfo::client, address.host)) {
        addresses.push_back(*own);
      } else {
        failure.cause = own.error();
      }
    } catch (const CommandFailed& failed) {
      failure = failed.diagnostic();
    }
  }

  if (addresses.empty()) throw CommandFailed(failure);
  return addresses;
}

Result<Endpoint, std::string> http_address(const Reply<wire::ClusterInfo>& cluster,
                                           const wire::MemberInfo& member) {
  if (member.node == cluster->node) return cluster.node;
  return parse_advertised(member.http, cluster.node.host);
}

}  // namespace vow::cli
