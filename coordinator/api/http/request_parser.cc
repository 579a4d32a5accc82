#include "coordinator/api/http/request_parser.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <sstream>
#include <utility>

#include <Poco/Exception.h>
#include <Poco/Net/HTTPRequest.h>
#include <Poco/String.h>
#include <fmt/format.h>

#include "coordinator/common/base/strings.h"

namespace vow::http {
namespace {

using Code = services::Error::Code;

constexpr std::size_t max_head_bytes = 64u << 10;
constexpr int max_headers = 100;
constexpr std::size_t max_chunk_line = 256;

// Returns true for a valid header name. Parsers disagree on names such as "Content-Length ".
bool is_token(std::string_view name) {
  const auto is_allowed = [](unsigned char c) {
    return (std::isalnum(c) != 0 && c < 0x80) ||
           std::string_view("!#$%&'*+-.^_`|~").find(static_cast<char>(c)) != std::string_view::npos;
  };
  return !name.empty() && std::all_of(name.begin(), name.end(), is_allowed);
}

// Returns true if every line ends in CRLF and is unambiguously a header. POCO is lenient and, unlike other
// parsers, decodes encoded words (=?...).
bool is_strictly_formatted(std::string_view head) {
  bool is_first = true;
  while (!head.empty()) {
    const std::size_t end = head.find("\r\n");
    if (end == std::string_view::npos) return false;
    const std::string_view line = head.substr(0, end);
    head.remove_prefix(end + 2);
    if (line.find_first_of("\r\n") != std::string_view::npos) return false;
    const bool is_header =
        line.find(':') != std::string_view::npos && line.front() != ' ' && line.front() != '\t';
    if (!is_first && !line.empty() && (!is_header || line.find("=?") != std::string_view::npos)) return false;
    is_first = false;
  }
  return true;
}

// Returns an error if this server and a proxy could disagree on where the request ends (request smuggling).
std::optional<std::string> framing_error(const Poco::Net::HTTPRequest& head) {
  if (head.getVersion() != "HTTP/1.1" && head.getVersion() != "HTTP/1.0")
    return "expected HTTP/1.1 or HTTP/1.0";
  std::size_t lengths = 0;
  std::size_t encodings = 0;
  for (const auto& [name, value] : head) {
    if (!is_token(name)) return fmt::format("expected a header name, got {}", quoted(name));
    lengths += Poco::icompare(name, "Content-Length") == 0 ? 1 : 0;
    encodings += Poco::icompare(name, "Transfer-Encoding") == 0 ? 1 : 0;
  }
  if (lengths > 1) return "header Content-Length: specified more than once";
  if (encodings > 1) return "header Transfer-Encoding: specified more than once";
  if (lengths == 1 && encodings == 1) return "expected Content-Length or Transfer-Encoding, got both";
  if (head.has("Transfer-Encoding") && Poco::icompare(head.get("Transfer-Encoding"), "chunked") != 0)
    return "header Transfer-Encoding: expected chunked, got " + quoted(head.get("Transfer-Encoding"));
  if (lengths == 1 && !parse_number(head.get("Content-Length")))
    return "header Content-Length: expected a number, got " + quoted(head.get("Content-Length"));
  return std::nullopt;
}

}  // namespace

ParseResult RequestParser::reject(int status, std::string message) const {
  return {.request = {}, .error = error_response(Code::invalid, std::move(message), status)};
}

ParseResult RequestParser::too_large() const {
  return reject(413, fmt::format("the request body exceeds the limit of {} bytes", max_body_bytes_));
}

std::optional<ParseResult> RequestParser::next() {
  if (!head_) {
    if (auto error = read_head()) return error;
    if (!head_) return std::nullopt;
  }
  if (head_->is_chunked) return read_chunks();
  const std::size_t length = head_->length.value_or(0);
  if (length > max_body_bytes_) return too_large();
  if (buffer_.size() < length) return std::nullopt;
  body_ = buffer_.substr(0, length);
  buffer_.erase(0, length);
  return finish_request();
}

ParseResult RequestParser::finish_request() {
  head_->request.body = std::exchange(body_, {});
  ParseResult incoming{.request = std::move(head_->request),
                       .error = {},
                       .version = std::move(head_->version),
                       .keep_alive = head_->keep_alive};
  head_.reset();
  has_skipped_ = false;
  scanned_ = 0;
  if (buffer_.empty()) buffer_ = {};
  return incoming;
}

std::optional<ParseResult> RequestParser::read_head() {
  // Some old clients send an empty line after a body.
  if (!has_skipped_ && buffer_.starts_with("\r\n")) {
    buffer_.erase(0, 2);
    has_skipped_ = true;
  }
  constexpr std::string_view terminator = "\r\n\r\n";
  const std::size_t end = buffer_.find(terminator, scanned_);
  const std::string not_http = "malformed HTTP request or header too long";
  if (std::min(end, buffer_.size()) > max_head_bytes) return reject(400, not_http);
  if (end == std::string::npos) {
    scanned_ = buffer_.size() - std::min(buffer_.size(), terminator.size() - 1);
    return std::nullopt;
  }
  Poco::Net::HTTPRequest head;
  head.setFieldLimit(max_headers);
  const std::string text = buffer_.substr(0, end + terminator.size());
  if (!is_strictly_formatted(text)) return reject(400, "malformed header line");
  try {
    std::istringstream in(text);
    head.read(in);
  } catch (const Poco::Exception&) {
    return reject(400, not_http);
  }
  buffer_.erase(0, end + terminator.size());
  if (const auto error = framing_error(head)) return reject(400, *error);
  head_ = Head{.request = {.method = head.getMethod(), .target = head.getURI()},
               .version = head.getVersion(),
               .length = {},
               .is_chunked = head.has("Transfer-Encoding"),
               .keep_alive = head.getKeepAlive(),
               .waits_for_continue = head.getExpectContinue() && head.getVersion() == "HTTP/1.1"};
  for (const auto& [name, value] : head) head_->request.headers.emplace_back(Poco::toLower(name), value);
  if (head.has("Content-Length")) head_->length = *parse_number(head.get("Content-Length"));
  return std::nullopt;
}

std::optional<ParseResult> RequestParser::read_chunks() {
  const auto malformed = [this] { return reject(400, "malformed chunked encoding"); };
  std::size_t offset = 0;
  const auto wait = [&] {
    buffer_.erase(0, offset);
    return std::nullopt;
  };
  for (;;) {
    const std::size_t end = buffer_.find("\r\n", offset);
    if (end == std::string::npos && buffer_.size() - offset > max_chunk_line) return malformed();
    if (end == std::string::npos) return wait();
    std::size_t size = 0;
    const char* const line_end = buffer_.data() + end;
    const auto [digits_end, error_code] = std::from_chars(buffer_.data() + offset, line_end, size, 16);
    if (error_code != std::errc() || (digits_end != line_end && *digits_end != ';')) return malformed();
    if (size > max_body_bytes_ || body_.size() + size > max_body_bytes_) return too_large();
    const std::size_t begin = end + 2;
    if (buffer_.size() < begin + size + 2) return wait();
    if (buffer_.compare(begin + size, 2, "\r\n") != 0) return malformed();  // also rejects trailers
    body_.append(buffer_, begin, size);
    offset = begin + size + 2;
    if (size > 0) continue;
    buffer_.erase(0, offset);
    // Close afterwards: a proxy might frame this request differently.
    head_->keep_alive = false;
    return finish_request();
  }
}

std::optional<ParseResult> RequestParser::on_eof() {
  if (!has_begun()) return std::nullopt;
  if (!head_) return reject(400, "unexpected end of the request headers");
  if (head_->is_chunked) return reject(400, "unexpected end of the chunked body");
  return reject(400, fmt::format("the body ended after {} bytes, but Content-Length is {}", buffer_.size(),
                                 head_->length.value_or(0)));
}

bool RequestParser::wants_continue() { return head_ && std::exchange(head_->waits_for_continue, false); }

}  // namespace vow::http
