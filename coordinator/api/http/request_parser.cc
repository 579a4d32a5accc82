#include "coordinator/api/http/request_parser.h"

#include <algorithm>
#include <utility>

#include <Poco/String.h>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/version.hpp>
#include <fmt/format.h>

#include "common/base/strings.h"

namespace vow::http {
namespace {

namespace beast = boost::beast;

// Limit on the request line and the headers together, and on each line of the chunked encoding.
constexpr std::size_t max_head_bytes = 64u << 10;
constexpr std::size_t max_headers = 100;

ParseResult rejected(std::string message, int status = 400) {
  return {.request = {}, .error = error_response(services::Error::Code::invalid, std::move(message), status)};
}

}  // namespace

// Collects one request. It is stricter than Beast wherever a proxy could disagree on where the request ends
// (request smuggling).
class RequestParser::Message final : public beast::http::basic_parser<true> {
 public:
  Request request;
  std::string error;  // set by the checks of this class
  bool is_http_1_1 = false;
  bool waits_for_continue = false;
  std::size_t head_bytes = 0;

 private:
  using View = beast::string_view;
  using Status = beast::error_code;

  void fail(Status& status, std::string message) {
    error = std::move(message);
    status = beast::http::error::bad_value;
  }

  void on_request_impl(beast::http::verb, View method, View target, int version, Status&) override {
    request.method = std::string(method);
    request.target = std::string(target);
    is_http_1_1 = version == 11;
  }

  void on_field_impl(beast::http::field field, View name, View value_view, Status& status) override {
    const std::string key = Poco::toLower(std::string(name));
    std::string value(value_view);
    if (auto message = check_field(field, name, key, value)) {
      fail(status, *std::move(message));
      return;
    }

    if (field == beast::http::field::expect)
      waits_for_continue = is_http_1_1 && beast::iequals(value, "100-continue");
    request.headers.emplace_back(key, std::move(value));
  }

  // Returns an error message if the request may not have this field. `key` is its name in lower case.
  std::optional<std::string> check_field(beast::http::field field, View name, const std::string& key,
                                         const std::string& value) const {
    using Field = beast::http::field;
    if (is_header_done()) return "trailers are not supported";
    if (request.headers.size() == max_headers) return fmt::format("more than {} headers", max_headers);

    const bool is_unique = field == Field::host || field == Field::content_length ||
                           field == Field::transfer_encoding || field == Field::authorization;
    if (is_unique && std::ranges::count(request.headers, key, &Headers::value_type::first) > 0)
      return fmt::format("header {}: specified more than once", std::string(name));

    if (field == Field::transfer_encoding && !(is_http_1_1 && beast::iequals(value, "chunked")))
      return "header Transfer-Encoding: expected chunked in HTTP/1.1, got " + vow::quoted(value);
    if (field == Field::content_length && !parse_number(value))
      return "header Content-Length: expected a number, got " + vow::quoted(value);
    return std::nullopt;
  }

#if BOOST_VERSION >= 109000  // earlier versions pass trailers to on_field_impl
  void on_trailer_field_impl(beast::http::field, View, View, Status& status) override {
    fail(status, "trailers are not supported");
  }
#endif

  std::size_t on_body_impl(View body, Status&) override {
    request.body.append(body.data(), body.size());
    return body.size();
  }
  std::size_t on_chunk_body_impl(std::uint64_t, View body, Status& status) override {
    return on_body_impl(body, status);
  }

  void on_response_impl(int, View, int, Status&) override {}
  void on_header_impl(Status&) override {}
  void on_body_init_impl(const boost::optional<std::uint64_t>&, Status&) override {}
  void on_chunk_header_impl(std::uint64_t, View, Status&) override {}
  void on_finish_impl(Status&) override {}
};

RequestParser::RequestParser(std::size_t max_body_bytes) : max_body_bytes_(max_body_bytes) {}
RequestParser::~RequestParser() = default;

std::optional<ParseResult> RequestParser::next() {
  if (!message_) {
    if (buffer_.empty() || buffer_ == "\r") return std::nullopt;
    if (buffer_.starts_with("\r\n")) buffer_.erase(0, 2);  // some old clients send an empty line after a body
    message_ = std::make_unique<Message>();
    message_->header_limit(max_head_bytes);
    message_->body_limit(max_body_bytes_);
  }

  // Feed the buffer to the parser. Each call of put() consumes the head, or a part of the body.
  std::string_view rest = buffer_;
  beast::error_code status;
  while (!status && !rest.empty() && !message_->is_done()) {
    const bool is_head = !message_->is_header_done();
    const std::size_t consumed = message_->put(boost::asio::buffer(rest.data(), rest.size()), status);
    const std::string_view parsed = rest.substr(0, consumed);
    rest.remove_prefix(parsed.size());
    if (!is_head) continue;

    message_->head_bytes += parsed.size();
    if (parsed.find("\n ") != std::string_view::npos || parsed.find("\n\t") != std::string_view::npos)
      return rejected("folded header lines are not supported");
  }

  // Reject a malformed or oversized request, even if it is not complete yet.
  if (status == beast::http::error::body_limit)
    return rejected(fmt::format("the request body exceeds the limit of {} bytes", max_body_bytes_), 413);
  if (status && status != beast::http::error::need_more) {
    return rejected(message_->error.empty() ? "malformed HTTP request: " + status.message()
                                            : message_->error);
  }
  const bool has_endless_line = !message_->is_done() && rest.size() > max_head_bytes;
  if (message_->head_bytes > max_head_bytes || has_endless_line)
    return rejected(fmt::format("the request headers exceed the limit of {} bytes", max_head_bytes));

  buffer_.erase(0, buffer_.size() - rest.size());
  if (buffer_.empty()) buffer_.shrink_to_fit();
  if (!message_->is_done()) return std::nullopt;

  const std::unique_ptr<Message> message = std::move(message_);
  // Close the connection after a chunked request. A proxy might have framed it differently, and the bytes
  // that follow could then be a smuggled request.
  return ParseResult{.request = std::move(message->request),
                     .error = {},
                     .version = message->is_http_1_1 ? "HTTP/1.1" : "HTTP/1.0",
                     .keep_alive = message->keep_alive() && !message->chunked()};
}

std::optional<ParseResult> RequestParser::on_eof() const {
  if (!has_begun()) return std::nullopt;
  if (!message_ || !message_->is_header_done()) return rejected("unexpected end of the request headers");
  if (message_->chunked()) return rejected("unexpected end of the chunked body");
  return rejected(fmt::format("the body ended after {} bytes, but Content-Length is {}",
                              message_->request.body.size(), message_->content_length().value_or(0)));
}

std::size_t RequestParser::buffered_bytes() const {
  return buffer_.capacity() + (message_ ? message_->head_bytes + message_->request.body.capacity() : 0);
}

Request* RequestParser::head() {
  return message_ && message_->is_header_done() ? &message_->request : nullptr;
}

bool RequestParser::wants_continue() {
  return message_ && message_->is_header_done() && std::exchange(message_->waits_for_continue, false);
}

}  // namespace vow::http
