// An established connection on an event loop, with or without TLS. All servers and clients read and write
// through this class.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "common/net/event_loop.h"
#include "common/net/peer.h"
#include "common/tls/openssl.h"

namespace vow::net {

class ConnectionSlot;

// The result of Acceptor and Dialer. It belongs to no loop yet.
struct Transport {
  Socket socket;
  tls::Owned<SSL> tls{};  // null for a plain connection
  Peer peer{};
  std::shared_ptr<ConnectionSlot>
      slot{};  // null for a dialed connection; destroyed before the socket is closed
};

class Stream {
 public:
  // The loop calls these methods, never from within a method of the stream. They may destroy the stream.
  class Handler {
   public:
    virtual ~Handler() = default;
    // Handles input, which is valid until the method returns.
    virtual void on_data(std::span<const std::uint8_t> input) = 0;
    // Reports that the socket has accepted output which flush() had left unsent.
    virtual void on_sent() {}
    // Reports a failure, or the end of the input if `error` is empty. After the end of the input, writing is
    // possible.
    virtual void on_end(const std::string& error) = 0;
  };

  // Starts reading.
  Stream(EventLoop& loop, Transport transport, Handler& handler);

  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  [[nodiscard]] const Peer& peer() const { return transport_.peer; }
  [[nodiscard]] ConnectionSlot& slot() const { return *transport_.slot; }
  void pause_reading() { readable_.disable(); }
  void resume_reading();
  // Returns true if the peer has closed the connection, which a paused stream does not report.
  [[nodiscard]] bool has_hung_up() const;

  // Returns the buffer to which output is appended.
  [[nodiscard]] std::string& output() { return output_; }
  // Sends as much output as the socket accepts. The loop sends the rest.
  void flush();
  // Sends the end of the stream. Requires that no output is unsent.
  void finish_writing();
  [[nodiscard]] std::size_t unsent() const { return output_.size() - offset_; }
  // Returns true if the socket's buffer was full at the last attempt to send.
  [[nodiscard]] bool is_blocked() const { return writable_.is_enabled(); }
  // Returns the number of bytes that may have reached the peer, including a TLS record that is being sent.
  [[nodiscard]] std::uint64_t total_sent() const { return total_sent_ + record_bytes_; }

 private:
  // The result of one read or write. Without bytes, an error or the end of the input, it would have blocked.
  struct IoResult {
    std::size_t bytes = 0;
    std::string error{};
    bool is_eof = false;
  };

  [[nodiscard]] IoResult read(std::span<std::uint8_t> buffer);
  [[nodiscard]] IoResult read_tls(std::span<std::uint8_t> buffer);
  [[nodiscard]] IoResult write(std::string_view bytes);
  // Interprets the result of SSL_read() or SSL_write().
  [[nodiscard]] IoResult tls_result(int result, int would_block);
  void on_readable();
  void on_writable();

  EventLoop& loop_;
  const Transport
      transport_;  // declared before the events, so that the socket is closed after they are freed
  Handler& handler_;
  Event readable_;
  Event writable_;
  std::string output_;
  std::size_t offset_ = 0;  // bytes of output_ that are sent
  std::uint64_t total_sent_ = 0;
  std::size_t record_bytes_ = 0;     // passed to an SSL_write() that must be repeated
  std::optional<IoResult> tls_end_;  // the error or the end of the input, once OpenSSL has reported it
  std::string write_error_;
};

}  // namespace vow::net
