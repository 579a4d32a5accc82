// Incremental HTTP request parser, based on Boost.Beast. Allocates memory only for received bytes; a declared
// body length is only compared with the limit.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "coordinator/api/http/message.h"

namespace vow::http {

// A complete request, or the error response for a malformed one.
struct ParseResult {
  std::optional<Request> request;
  Response error;
  std::string version = "HTTP/1.1";
  bool keep_alive = false;  // another request may follow on the connection
};

class RequestParser {
 public:
  explicit RequestParser(std::size_t max_body_bytes);
  ~RequestParser();

  void feed(std::string_view bytes) { buffer_ += bytes; }
  // Returns the next complete request, if any. After an error the stream is unusable.
  [[nodiscard]] std::optional<ParseResult> next();
  // Handles EOF. Returns an error if a request is incomplete.
  [[nodiscard]] std::optional<ParseResult> on_eof() const;

  // Returns true if part of the next request has arrived.
  [[nodiscard]] bool has_begun() const { return message_ || !buffer_.empty(); }
  [[nodiscard]] std::size_t buffered_bytes() const;
  // Returns the incomplete request if its headers have arrived, or null.
  [[nodiscard]] Request* head();
  // Returns true once per request whose client waits for `100 Continue`.
  [[nodiscard]] bool wants_continue();

 private:
  class Message;

  const std::size_t max_body_bytes_;
  std::string buffer_;
  std::unique_ptr<Message> message_;  // the request being parsed
};

}  // namespace vow::http
