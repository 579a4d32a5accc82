#include "common/process/named_service.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdlib>
#include <fstream>

#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::server {
namespace {

constexpr std::size_t max_secret_bytes = 16u << 10;

// These describe the content, state a precondition, or identify a request for tracing. None selects a
// resource, a method or a user. docs/reference/saga-definitions.md lists them.
constexpr std::string_view standard_request_headers[] = {
    "accept", "accept-language", "content-type", "if-match",         "if-none-match", "if-unmodified-since",
    "prefer", "traceparent",     "tracestate",   "x-correlation-id", "x-request-id"};

// Returns the byte that `text` begins with in the form of `prefix` and two hexadecimal digits.
std::optional<char> hex_escape(std::string_view text, std::string_view prefix) {
  if (text.size() < prefix.size() + 2 || !text.starts_with(prefix)) return std::nullopt;

  const char* const digits = text.data() + prefix.size();
  unsigned char byte = 0;
  if (std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2) return std::nullopt;
  return static_cast<char>(byte);
}

// Returns the length of the literal or escaped `secret` that `text` begins with, or 0.
std::size_t match_secret(std::string_view text, std::string_view secret) {
  if (text.starts_with(secret)) return secret.size();

  std::size_t length = 0;
  for (const char c : secret) {
    const std::string_view rest = text.substr(length);
    if (hex_escape(rest, "\\u00") == c) {
      length += 6;
    } else if (hex_escape(rest, "%") == c) {
      length += 3;
    } else if (rest.size() > 1 && rest[0] == '\\' && rest[1] == c) {
      length += 2;
    } else if (rest.starts_with(c)) {
      length += 1;
    } else {
      return 0;
    }
  }
  return length;
}

void redact_secret(std::string& text, const std::string& secret) {
  std::string redacted;  // replaces the first `copied` bytes
  std::size_t copied = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const bool may_begin_secret = text[at] == secret.front() || text[at] == '\\' || text[at] == '%';
    if (!may_begin_secret) continue;
    const std::size_t length = match_secret(std::string_view(text).substr(at), secret);
    if (length == 0) continue;

    redacted.append(text, copied, at - copied).append("[redacted]");
    copied = at + length;
    at = copied - 1;
  }

  if (copied > 0) text.replace(0, copied, redacted);
}

// CGI and its descendants do not distinguish '-' from '_'.
bool is_same_header(std::string_view a, std::string_view b) {
  const auto fold = [](char c) { return c == '_' ? '-' : c; };
  return std::ranges::equal(a, b, {}, fold, fold);
}

std::optional<std::string> read_secret_file(const std::string& path) {
  std::ifstream file(path);
  std::string contents(max_secret_bytes + 1, '\0');
  file.read(contents.data(), static_cast<std::streamsize>(contents.size()));
  if (!file.is_open() || file.bad()) return std::nullopt;

  contents.resize(static_cast<std::size_t>(file.gcount()));
  return contents;
}

}  // namespace

bool is_allowed_header(std::string_view header, std::string_view allowed_headers) {
  if (std::ranges::count(standard_request_headers, header) > 0) return true;

  const auto to_lower = [](unsigned char c) { return static_cast<char>(std::tolower(c)); };
  return std::ranges::any_of(split_at(allowed_headers, ','), [&](std::string_view entry) {
    return std::ranges::equal(trim_blanks(entry), header, {}, to_lower);
  });
}

void NamedService::Credentials::add_headers(Headers& step_headers) const {
  std::erase_if(step_headers, [&](const auto& header) {
    const auto is_same = [&](std::string_view name) { return is_same_header(header.first, name); };
    return std::ranges::any_of(headers, is_same, &Headers::value_type::first);
  });
  step_headers.insert(step_headers.end(), headers.begin(), headers.end());
}

void NamedService::Credentials::redact(std::string& text) const {
  for (const std::string& secret : secrets) redact_secret(text, secret);
}

Result<void, std::string> NamedService::load_secrets(Credentials& loaded) const {
  std::vector<std::pair<std::string, std::optional<std::string>>> values;  // by the end of the setting's name
  for (const auto& [header, path] : config_.header_files)
    values.emplace_back("header_files." + header, read_secret_file(path));
  for (const auto& [header, variable] : config_.header_env) {
    const char* const value = std::getenv(variable.c_str());  // NOLINT(concurrency-mt-unsafe): never modified
    values.emplace_back("header_env." + header,
                        value == nullptr ? std::nullopt : std::optional<std::string>(value));
  }

  for (const auto& [setting, text] : values) {
    if (!text)
      return Failure{fmt::format("cannot read the file or variable in services.{}.{}", name_, setting)};

    const std::size_t line_end = text->find_last_not_of("\r\n ") + 1;
    const std::string_view value = trim_blanks(std::string_view(*text).substr(0, line_end));
    if (value.size() < min_secret_bytes || text->size() > max_secret_bytes || !is_printable(value)) {
      return Failure{fmt::format("the secret for services.{}.{} must be one line of {} to {} bytes", name_,
                                 setting, min_secret_bytes, max_secret_bytes)};
    }

    loaded.headers.emplace_back(setting.substr(setting.find('.') + 1), value);
    // A service may quote the token of "Bearer TOKEN" alone.
    const std::string_view token = value.substr(value.find(' ') + 1);
    loaded.secrets.emplace_back(token.size() >= min_secret_bytes ? token : value);
  }
  return {};
}

Result<void, std::string> NamedService::load_certificates(Credentials& loaded) {
  if (config_.ca_file.empty() && config_.cert_file.empty()) return {};

  if (!tls_) {
    auto context = tls::Context::load({config_.ca_file, config_.cert_file, config_.key_file});
    if (!context) return Failure{context.error()};
    tls_ = *std::move(context);
  } else if (const auto reloaded = tls_->reload(); !reloaded) {
    return Failure{reloaded.error()};
  }

  const auto current = tls_->current();
  loaded.certificates = std::shared_ptr<const tls::Pem>(current, &current->pem);
  return {};
}

Result<bool, std::string> NamedService::reload() {
  Credentials loaded;
  loaded.headers.assign(config_.headers.begin(), config_.headers.end());
  if (const auto result = load_secrets(loaded); !result) return Failure{result.error()};
  if (const auto result = load_certificates(loaded); !result) return Failure{result.error()};

  const std::lock_guard lock(mutex_);
  if (credentials_) {
    const bool is_unchanged =
        credentials_->headers == loaded.headers && credentials_->certificates == loaded.certificates;
    if (is_unchanged) return false;

    // A stored response that the service replays may quote the secret from before a rotation.
    const std::size_t max_secrets = 4 * loaded.secrets.size();
    for (const std::string& earlier : credentials_->secrets) {
      if (loaded.secrets.size() >= max_secrets) break;
      if (std::ranges::count(loaded.secrets, earlier) == 0) loaded.secrets.push_back(earlier);
    }
  }

  credentials_ = std::make_shared<const Credentials>(std::move(loaded));
  return true;
}

std::shared_ptr<const NamedService::Credentials> NamedService::credentials() const {
  const std::lock_guard lock(mutex_);
  return credentials_;
}

std::optional<std::string> NamedService::url_for(std::string_view target) const {
  const std::string_view path = target.substr(0, target.find('?'));
  if (!path.empty() && !path.starts_with('/')) return std::nullopt;
  if (!is_printable(target) || target.find_first_of(" #") != std::string_view::npos || climbs(path))
    return std::nullopt;

  const bool has_two_slashes = !path.empty() && config_.url.ends_with('/');
  return config_.url + std::string(target.substr(has_two_slashes ? 1 : 0));
}

}  // namespace vow::server
