package vow.internal;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.util.Deque;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;

/** A node of the coordinator, and the idle connections to it. */
final class Node {
  private static final int MAX_BODY_BYTES = 4 << 20;

  private final Endpoint endpoint;
  private final Supplier<SSLContext> tls;
  private final String commonHeaders;
  private final Deque<HttpConnection> idle = new ConcurrentLinkedDeque<>();

  /** {@code tls} and {@code token} may be null. */
  Node(Endpoint endpoint, Supplier<SSLContext> tls, String token) {
    this.endpoint = endpoint;
    this.tls = tls;
    commonHeaders = "Host: " + endpoint + "\r\n" + (token == null ? "" : "Authorization: Bearer " + token + "\r\n");
  }

  /** Makes one attempt at the request. Unless {@code mayForward}, a follower rejects it. */
  HttpConnection.Reply send(Request request, boolean mayForward, Deadline until) throws IOException {
    byte[] bytes = encode(request, mayForward);

    HttpConnection reused = takeIdleConnection();
    if (reused != null) {
      try {
        return exchange(reused, request, bytes, until);
      } catch (SocketTimeoutException frozen) {
        throw frozen;
      } catch (IOException closed) {
        // The node has probably restarted, which has closed the other connections too.
        closeIdleConnections();
      }
    }
    return exchange(connect(until), request, bytes, until);
  }

  void closeIdleConnections() {
    for (HttpConnection connection; (connection = idle.pollFirst()) != null; ) {
      connection.close();
    }
  }

  @Override
  public String toString() {
    return endpoint.toString();
  }

  private HttpConnection connect(Deadline until) throws IOException {
    try {
      return new HttpConnection(endpoint, tls == null ? null : tls.get(), endpoint.host(), until);
    } catch (RuntimeException unreadableFiles) { // Those for TLS may be in the middle of a renewal.
      throw new IOException(unreadableFiles.getMessage(), unreadableFiles);
    }
  }

  private HttpConnection takeIdleConnection() {
    HttpConnection newest = idle.pollFirst();
    if (newest == null || newest.isReusable()) {
      return newest;
    }

    newest.close();
    closeIdleConnections();
    return null;
  }

  private HttpConnection.Reply exchange(HttpConnection connection, Request request, byte[] bytes, Deadline until)
      throws IOException {
    request.attemptsInDoubt++;
    HttpConnection.Reply reply = connection.exchange(bytes, false, MAX_BODY_BYTES, until);
    if (connection.isReusable()) {
      idle.addFirst(connection);
    }

    boolean isDefinite = reply.status() < 500 && reply.status() != 408;
    if (isDefinite || reply.status() == 503) {
      request.attemptsInDoubt--;
    }
    return reply;
  }

  private byte[] encode(Request request, boolean mayForward) {
    byte[] body = request.body == null ? new byte[0] : Json.format(request.body);

    var head = new StringBuilder(request.method + " ");
    head.append(request.path).append(" HTTP/1.1\r\n").append(commonHeaders);
    if (!mayForward) {
      head.append("Vow-Member: self\r\n");
    }
    if (request.body != null) {
      head.append("Content-Type: application/json\r\nContent-Length: ").append(body.length).append("\r\n");
    }

    var bytes = new ByteArrayOutputStream();
    bytes.writeBytes(head.append("\r\n").toString().getBytes(ISO_8859_1));
    bytes.writeBytes(body);
    return bytes.toByteArray();
  }
}
