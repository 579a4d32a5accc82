#include "common/net/handshake.h"

#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/base/strings.h"

namespace vow::net {
namespace {

// Returns the cause of a failed handshake, with the remedy.
std::string describe_failure(const Transport& transport, bool is_server) {
  const long verified = SSL_get_verify_result(transport.tls.get());
  if (verified == X509_V_ERR_HOSTNAME_MISMATCH || verified == X509_V_ERR_IP_ADDRESS_MISMATCH) {
    return "the server's certificate does not contain this host; "
           "use a name that it contains, or issue a new one";
  }
  if (verified != X509_V_OK) {
    return fmt::format("the {}'s certificate is not valid: {}; check its expiry and the trusted authorities",
                       is_server ? "client" : "server", X509_verify_cert_error_string(verified));
  }

  // A client that sent nothing, such as a TCP health check, is not an error.
  if (is_server && BIO_number_read(SSL_get_rbio(transport.tls.get())) == 0) return "";

  const int reason = ERR_GET_REASON(ERR_peek_error());
  if (reason == SSL_R_HTTP_REQUEST) {
    constexpr std::string_view response =
        "HTTP/1.0 400 Bad Request\r\nContent-Length: 39\r\n\r\nThis port requires TLS: use https://.\r\n";
    ::send(transport.socket.get(), response.data(), response.size(), MSG_NOSIGNAL);
  }
  if (reason == SSL_R_HTTP_REQUEST || reason == SSL_R_WRONG_VERSION_NUMBER) {
    return fmt::format("the {} does not use TLS", is_server ? "client" : "server");
  }
  if (reason != 0) return tls::take_error();
  return is_server ? "the client closed the connection"
                   : "the server closed the connection; check that it uses TLS";
}

}  // namespace

Handshake::Handshake(EventLoop& loop, const tls::Context& context, Transport transport,
                     const Options& options, Done done)
    : context_(context),
      options_(options),
      transport_(std::move(transport)),
      done_(std::move(done)),
      readable_(loop, transport_.socket.get(), EV_READ, [this] { proceed(); }),
      writable_(loop, transport_.socket.get(), EV_WRITE, [this] { proceed(); }),
      timer_(loop, [this] { finish(Failure{fmt::format("timed out after {} ms", options_.timeout_ms)}); }) {
  // The client sends the first message.
  if (options_.host.empty()) {
    readable_.enable();
  } else {
    writable_.enable();
  }
  timer_.enable_after(options_.timeout_ms);
}

void Handshake::proceed() {
  const bool is_server = options_.host.empty();
  if (!transport_.tls) {
    const int socket = transport_.socket.get();
    transport_.tls = is_server ? context_.accept(socket, options_.requires_node)
                               : context_.connect(socket, options_.host, is_ip_address(options_.host));
    if (!transport_.tls) {
      finish(Failure{tls::take_error()});
      return;
    }
  }

  // Advance the handshake as far as the socket allows, and wait for the event that it needs next.
  SSL* const connection = transport_.tls.get();
  const int result = SSL_do_handshake(connection);
  const int status = SSL_get_error(connection, result);
  if (status == SSL_ERROR_WANT_READ || status == SSL_ERROR_WANT_WRITE) {
    // Detect the client's hello by the server's output, because a server writes only after a valid hello.
    if (options_.on_hello && BIO_number_written(SSL_get_wbio(connection)) > 0) options_.on_hello();

    if (status == SSL_ERROR_WANT_READ) {
      writable_.disable();
      readable_.enable();
    } else {
      readable_.disable();
      writable_.enable();
    }
    return;
  }
  if (status != SSL_ERROR_NONE) {
    finish(Failure{describe_failure(transport_, is_server)});
    return;
  }

  // Identify the peer by its certificate, and hand over the connection.
  tls::Identity identity = context_.identify(*connection);
  if (options_.requires_node && !identity.is_node) {
    finish(Failure{fmt::format("the certificate {} does not belong to a node; see tls.node_names",
                               vow::quoted(identity.name))});
    return;
  }

  transport_.peer = {.address = std::move(transport_.peer.address),
                     .certificate_name = std::move(identity.name),
                     .certificate_expiry_ms = identity.expiry_ms,
                     .is_node = identity.is_node,
                     .certificate_covers = std::move(identity.covers)};
  finish(std::move(transport_));
}

void Handshake::finish(Result<Transport, std::string> result) {
  ERR_clear_error();  // the errors of a thread are shared by all of its connections
  readable_.disable();
  writable_.disable();
  timer_.disable();

  // The callback may destroy this handshake, so it must not run from a member.
  const Done done = std::exchange(done_, nullptr);
  done(std::move(result));
}

}  // namespace vow::net
