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
struct Incoming {
  std::optional<Request> request;
  Response refusal;
  std::string version = "HTTP/1.1";
  bool may_stay = false;  // another request may follow on the connection
};

class RequestReader {
 public:
  explicit RequestReader(std::size_t body_bytes_max) : body_bytes_max_(body_bytes_max) {}

  void feed(std::string_view arrived) { kept_ += arrived; }
  // Returns the next complete request, if any. After an error the stream is unusable.
  [[nodiscard]] std::optional<Incoming> next();
  // Handles EOF. Returns an error if a request is incomplete.
  [[nodiscard]] std::optional<Incoming> at_end();

  // Returns true if part of the next request has arrived.
  [[nodiscard]] bool has_begun() const { return has_skipped_ || head_ || !kept_.empty(); }
  [[nodiscard]] std::size_t kept() const { return kept_.capacity() + body_.capacity(); }
  // Returns true once per request whose client waits for `100 Continue`.
  [[nodiscard]] bool wants_continue();

 private:
  struct Head {
    Request request;
    std::string version;
    std::optional<std::size_t> length;
    bool is_in_chunks = false;
    bool stays = false;
    bool waits_for_continue = false;
  };

  [[nodiscard]] std::optional<Incoming> read_head();
  [[nodiscard]] std::optional<Incoming> read_chunks();
  [[nodiscard]] Incoming refuse_as(int status, std::string why) const;
  [[nodiscard]] Incoming too_large() const;
  [[nodiscard]] Incoming whole();

  const std::size_t body_bytes_max_;
  std::string kept_;
  bool has_skipped_ = false;   // a leading empty line was skipped
  std::size_t looked_at_ = 0;  // bytes already searched for the end of the head
  std::optional<Head> head_;
  std::string body_;  // chunked body received so far
};

}  // namespace vow::http
