#include "common/process/service_settings.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "common/base/strings.h"
#include "common/errors/codes.h"
#include "common/process/setting_values.h"

namespace vow::config {
namespace {

// The description of the valid values, if a value is invalid.
using Expectation = std::optional<std::string>;

// Returns true if `text` is not empty and has only letters, digits and characters of `others`.
bool consists_of(std::string_view text, std::string_view others) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || others.find(c) != std::string_view::npos;
  });
}

bool is_base_url(std::string_view url) {
  if (!url.starts_with("http://") && !url.starts_with("https://")) return false;
  const std::string_view rest = url.substr(url.find("://") + 3);
  return consists_of(rest.substr(0, rest.find('/')), "-_.:[]") && is_printable(rest) &&
         rest.find_first_of(" ?#\\") == std::string_view::npos;
}

bool is_set_by_vow(std::string_view header) {
  constexpr std::string_view names[] = {"content-length", "transfer-encoding", "connection",
                                        "idempotency-key"};
  return header.starts_with("vow-") || std::ranges::count(names, header) > 0;
}

bool suggests_secret(std::string_view header) {
  constexpr std::string_view words[] = {"authorization", "cookie", "key", "token", "secret", "password"};
  return std::ranges::any_of(
      words, [&](std::string_view word) { return header.find(word) != std::string_view::npos; });
}

Expectation assign_header(server::ServiceConfig& service, std::string_view field, std::string header,
                          const std::string& value) {
  for (char& c : header) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  if (!consists_of(header, "-_") || is_set_by_vow(header))
    return "the name of a header that Vow does not set itself";
  if (service.headers.contains(header) || service.header_files.contains(header) ||
      service.header_env.contains(header))
    return "only one setting for this header";

  if (field == "header_files") {
    if (value.empty() || value.starts_with("Bearer "))
      return "the path of a file that contains the header's value";
    service.header_files[header] = value;
  } else if (field == "header_env") {
    if (!consists_of(value, "_"))
      return "the name of an environment variable that contains the header's value";
    service.header_env[header] = value;
  } else {
    if (suggests_secret(header)) return "header_files or header_env, because this header may be a secret";
    if (!is_printable(value)) return "a string without control characters";
    service.headers[header] = value;
  }
  return {};
}

// Returns the member for a setting that takes any string, or null if `field` names no such setting.
std::string* find_string_field(server::ServiceConfig& service, std::string_view field) {
  if (field == "ca_file") return &service.ca_file;
  if (field == "cert_file") return &service.cert_file;
  if (field == "key_file") return &service.key_file;
  if (field == "allowed_headers") return &service.allowed_headers;
  return nullptr;
}

// Assigns a known setting other than a header.
Expectation assign_service_field(server::ServiceConfig& service, std::string_view field,
                                 const std::string& value) {
  if (std::string* const target = find_string_field(service, field)) {
    *target = value;
    return {};
  }

  if (field == "url") {
    service.url = value;
    if (is_base_url(value)) return {};
    return "an http or https URL without credentials, query or fragment";
  }

  const ValueType concurrency{.kind = Kind::count, .min_value = 1, .max_value = max_request_concurrency};
  if (assign(concurrency, value, &service.max_concurrent_requests)) return {};
  return allowed_values(concurrency);
}

}  // namespace

std::optional<Diagnostic> assign_service_setting(const RawSetting& setting, ServiceConfigs& configs) {
  // The key is services.NAME.FIELD, or services.NAME.FIELD.HEADER.
  const std::vector<std::string_view> parts = split_at(setting.key, '.');
  const std::string_view field = parts.size() > 2 ? parts[2] : std::string_view();
  const bool is_header = field == "headers" || field == "header_files" || field == "header_env";
  const bool is_file = field == "ca_file" || field == "cert_file" || field == "key_file";
  const bool is_known = is_header || is_file || field == "url" || field == "max_concurrent_requests" ||
                        field == "allowed_headers";
  const bool has_valid_field = is_known && parts.size() == (is_header ? 4u : 3u);
  if (!has_valid_field || !consists_of(parts[1], "-_") || parts[1].size() > 64) {
    return Diagnostic{
        fmt::format("unknown setting {}", setting.key), setting.origin,
        "a service has a name of up to 64 letters, digits, '-' or '_', and the settings url, ca_file, "
        "cert_file, key_file, max_concurrent_requests, allowed_headers, header_files.HEADER, "
        "header_env.HEADER and headers.HEADER",
        "See docs/operate/http-services.md.", codes::invalid_configuration};
  }

  server::ServiceConfig& service = configs[std::string(parts[1])];
  const Expectation expected = is_header ? assign_header(service, field, std::string(parts[3]), setting.value)
                                         : assign_service_field(service, field, setting.value);
  if (!expected) return std::nullopt;
  return Diagnostic{fmt::format("invalid setting {}", setting.key), setting.origin, "expected " + *expected,
                    "See docs/operate/http-services.md.", codes::invalid_configuration};
}

std::vector<Diagnostic> check_services(const ServiceConfigs& configs) {
  std::vector<Diagnostic> errors;
  for (const auto& entry : configs) {
    const server::ServiceConfig& service = entry.second;
    const auto add = [&](const char* message, const char* remedy) {
      errors.push_back(
          {fmt::format("service {} {}", entry.first, message), "", "", remedy, codes::invalid_configuration});
    };

    if (service.url.empty()) {
      add("has no url", "Set its base URL, such as https://payments.example/v1.");
    } else if (service.cert_file.empty() != service.key_file.empty()) {
      add("has an incomplete client certificate", "Set both cert_file and key_file.");
    } else if (service.url.starts_with("http://") &&
               (!service.ca_file.empty() || !service.cert_file.empty())) {
      add("has certificates, but its url does not use TLS", "Change the url to https.");
    }
  }
  return errors;
}

}  // namespace vow::config
