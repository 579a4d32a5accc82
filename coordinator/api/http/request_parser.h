// Incremental HTTP request parser. Allocates memory only for received bytes; a declared body length is only
// compared with the limit.
#pragma once

#include <cstddef>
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
  explicit RequestParser(std::size_t max_body_bytes) : max_body_bytes_(max_body_bytes) {}

  void feed(std::string_view bytes) { buffer_ += bytes; }
  // Returns the next complete request, if any. After an error the stream is unusable.
  [[nodiscard]] std::optional<ParseResult> next();
  // Handles EOF. Returns an error if a request is incomplete.
  [[nodiscard]] std::optional<ParseResult> on_eof();

  // Returns true if part of the next request has arrived.
  [[nodiscard]] bool has_begun() const { return has_skipped_ || head_ || !buffer_.empty(); }
  [[nodiscard]] std::size_t buffered_bytes() const { return buffer_.capacity() + body_.capacity(); }
  // Returns true once per request whose client waits for `100 Continue`.
  [[nodiscard]] bool wants_continue();

 private:
  struct Head {
    Request request;
    std::string version;
    std::optional<std::size_t> length;
    bool is_chunked = false;
    bool keep_alive = false;
    bool waits_for_continue = false;
  };

  [[nodiscard]] std::optional<ParseResult> read_head();
  [[nodiscard]] std::optional<ParseResult> read_chunks();
  [[nodiscard]] ParseResult reject(int status, std::string message) const;
  [[nodiscard]] ParseResult too_large() const;
  [[nodiscard]] ParseResult finish_request();

  const std::size_t max_body_bytes_;
  std::string buffer_;
  bool has_skipped_ = false;  // a leading empty line was skipped
  std::size_t scanned_ = 0;   // bytes already searched for the end of the head
  std::optional<Head> head_;
  std::string body_;  // chunked body received so far
};

}  // namespace vow::http
