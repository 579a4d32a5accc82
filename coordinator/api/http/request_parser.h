// Cuts what a client sends into requests, and says what is wrong with anything else. Memory is allocated only
// for bytes that have arrived: a body's declared length is compared with the limit, and nothing more.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "coordinator/api/http/message.h"

namespace vow::http {

// A complete request, or the refusal of one that can never become complete.
struct Incoming {
  std::optional<Request> request;
  Response refusal;
  std::string version = "HTTP/1.1";
  bool may_stay = false;  // another one may follow in the same connection
};

class RequestReader {
 public:
  explicit RequestReader(std::size_t body_bytes_max) : body_bytes_max_(body_bytes_max) {}

  void feed(std::string_view arrived) { kept_ += arrived; }
  // The next request, if it is complete. After a refusal, the rest of the stream cannot be used.
  [[nodiscard]] std::optional<Incoming> next();
  // The client will send no more. Says what is wrong with the incomplete rest; none if there is no rest.
  [[nodiscard]] std::optional<Incoming> at_end();

  // A part of the next request has arrived.
  [[nodiscard]] bool has_begun() const { return has_skipped_ || head_ || !kept_.empty(); }
  [[nodiscard]] std::size_t kept() const { return kept_.capacity() + body_.capacity(); }
  // True once for each request whose client waits for `100 Continue` before it sends the body.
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
  bool has_skipped_ = false;   // an empty line before it
  std::size_t looked_at_ = 0;  // how much of a head was searched for its end, in vain
  std::optional<Head> head_;
  std::string body_;  // of a request in chunks, so far
};

}  // namespace vow::http
