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

using Code = services::Problem::Code;

constexpr std::size_t head_bytes_max = 64u << 10;
constexpr int headers_max = 100;
constexpr std::size_t chunk_line_max = 256;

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
bool is_plain(std::string_view head) {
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
std::optional<std::string> objection(const Poco::Net::HTTPRequest& head) {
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

Incoming RequestReader::refuse_as(int status, std::string why) const {
  return {.request = {}, .refusal = refuse(Code::invalid, std::move(why), status)};
}

Incoming RequestReader::too_large() const {
  return refuse_as(413,
                   fmt::format("the request body exceeds the limit of {} bytes", body_bytes_max_));
}

std::optional<Incoming> RequestReader::next() {
  if (!head_) {
    if (auto refused = read_head()) return refused;
    if (!head_) return std::nullopt;
  }
  if (head_->is_in_chunks) return read_chunks();
  const std::size_t length = head_->length.value_or(0);
  if (length > body_bytes_max_) return too_large();
  if (kept_.size() < length) return std::nullopt;
  body_ = kept_.substr(0, length);
  kept_.erase(0, length);
  return whole();
}

Incoming RequestReader::whole() {
  head_->request.body = std::exchange(body_, {});
  Incoming incoming{.request = std::move(head_->request),
                    .refusal = {},
                    .version = std::move(head_->version),
                    .may_stay = head_->stays};
  head_.reset();
  has_skipped_ = false;
  looked_at_ = 0;
  if (kept_.empty()) kept_ = {};
  return incoming;
}

std::optional<Incoming> RequestReader::read_head() {
  // Some old clients send an empty line after a body.
  if (!has_skipped_ && kept_.starts_with("\r\n")) {
    kept_.erase(0, 2);
    has_skipped_ = true;
  }
  constexpr std::string_view mark = "\r\n\r\n";
  const std::size_t end = kept_.find(mark, looked_at_);
  const std::string not_http = "malformed HTTP request or header too long";
  if (std::min(end, kept_.size()) > head_bytes_max) return refuse_as(400, not_http);
  if (end == std::string::npos) {
    looked_at_ = kept_.size() - std::min(kept_.size(), mark.size() - 1);
    return std::nullopt;
  }
  Poco::Net::HTTPRequest head;
  head.setFieldLimit(headers_max);
  const std::string text = kept_.substr(0, end + mark.size());
  if (!is_plain(text)) return refuse_as(400, "malformed header line");
  try {
    std::istringstream in(text);
    head.read(in);
  } catch (const Poco::Exception&) {
    return refuse_as(400, not_http);
  }
  kept_.erase(0, end + mark.size());
  if (const auto wrong = objection(head)) return refuse_as(400, *wrong);
  head_ = Head{.request = {.method = head.getMethod(),
                           .target = head.getURI(),
                           .host = head.get("Host", ""),
                           .origin = head.get("Origin", ""),
                           .member = head.get("Vow-Member", ""),
                           .body = {}},
               .version = head.getVersion(),
               .length = {},
               .is_in_chunks = head.has("Transfer-Encoding"),
               .stays = head.getKeepAlive(),
               .waits_for_continue = head.getExpectContinue() && head.getVersion() == "HTTP/1.1"};
  if (head.has("Content-Length")) head_->length = *parse_number(head.get("Content-Length"));
  return std::nullopt;
}

std::optional<Incoming> RequestReader::read_chunks() {
  const auto malformed = [this] { return refuse_as(400, "malformed chunked encoding"); };
  std::size_t at = 0;
  const auto wait = [&] {
    kept_.erase(0, at);
    return std::nullopt;
  };
  for (;;) {
    const std::size_t end = kept_.find("\r\n", at);
    if (end == std::string::npos && kept_.size() - at > chunk_line_max) return malformed();
    if (end == std::string::npos) return wait();
    std::size_t size = 0;
    const char* const line_end = kept_.data() + end;
    const auto [digits_end, problem] = std::from_chars(kept_.data() + at, line_end, size, 16);
    if (problem != std::errc() || (digits_end != line_end && *digits_end != ';')) return malformed();
    if (size > body_bytes_max_ || body_.size() + size > body_bytes_max_) return too_large();
    const std::size_t begin = end + 2;
    if (kept_.size() < begin + size + 2) return wait();
    if (kept_.compare(begin + size, 2, "\r\n") != 0) return malformed();  // also rejects trailers
    body_.append(kept_, begin, size);
    at = begin + size + 2;
    if (size > 0) continue;
    kept_.erase(0, at);
    // Close afterwards: a proxy might frame this request differently.
    head_->stays = false;
    return whole();
  }
}

std::optional<Incoming> RequestReader::at_end() {
  if (!has_begun()) return std::nullopt;
  if (!head_) return refuse_as(400, "unexpected end of the request headers");
  if (head_->is_in_chunks) return refuse_as(400, "unexpected end of the chunked body");
  return refuse_as(400, fmt::format("the body ended after {} bytes, but Content-Length is {}", kept_.size(),
                                    head_->length.value_or(0)));
}

bool RequestReader::wants_continue() { return head_ && std::exchange(head_->waits_for_continue, false); }

}  // namespace vow::http
