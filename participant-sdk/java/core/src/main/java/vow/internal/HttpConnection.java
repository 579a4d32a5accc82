package vow.internal;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;

/**
 * A keep-alive connection to a node or a service, which runs on the caller's thread. Of the JDK's own clients, one
 * needs a thread of its own, and the other shares five idle connections and the proxy settings with the whole process.
 */
public final class HttpConnection {
  /** A node closes a connection after 30 idle seconds. */
  private static final Duration MAX_IDLE_TIME = Duration.ofSeconds(20);
  private static final int MAX_LINE_BYTES = 64 << 10;
  private static final int MAX_HEADERS = 100;
  /** A request of this size fits the socket's buffer, so writing it cannot block. */
  private static final int BUFFERED_BYTES = 16 << 10;

  public record Reply(int status, List<Map.Entry<String, String>> headers, byte[] body) {}

  private final Socket tcp = new Socket(Proxy.NO_PROXY);
  private final Socket socket;
  private final InputStream input;
  private Deadline expiry;

  /** Connects. Without TLS, {@code tls} is null. With it, the certificate must be valid for {@code name}. */
  HttpConnection(Endpoint endpoint, SSLContext tls, String name, Deadline until) throws IOException {
    try {
      tcp.connect(new InetSocketAddress(endpoint.host(), endpoint.port()), until.remainingMillis());
      tcp.setTcpNoDelay(true);
      tcp.setSoTimeout(until.remainingMillis());
      socket = tls == null ? tcp : handshake(name, endpoint.port(), tls);
      input = new BufferedInputStream(socket.getInputStream());
    } catch (IOException error) {
      close();
      throw error;
    }
  }

  boolean isReusable() {
    return !tcp.isClosed() && !expiry.hasPassed();
  }

  /** Sends a complete request, and returns the response. Closes the connection after a failure. */
  Reply exchange(byte[] request, boolean isHead, int maxBodyBytes, Deadline until) throws IOException {
    try {
      write(request, until);
      socket.setSoTimeout(until.remainingMillis());
      Reply reply = readReply(isHead, maxBodyBytes);
      expiry = Deadline.after(MAX_IDLE_TIME);
      return reply;
    } catch (IOException | IllegalArgumentException | IndexOutOfBoundsException error) {
      close();
      throw error instanceof IOException failure ? failure : new IOException("the response is not HTTP", error);
    }
  }

  void close() {
    try {
      tcp.close();
    } catch (IOException ignored) {
      // The socket is released either way.
    }
  }

  private Socket handshake(String name, int port, SSLContext tls) throws IOException {
    var secure = (SSLSocket) tls.getSocketFactory().createSocket(tcp, name, port, true);
    SSLParameters parameters = secure.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    secure.setSSLParameters(parameters);
    secure.startHandshake();
    return secure;
  }

  private void write(byte[] request, Deadline until) throws IOException {
    var timeout = new CompletableFuture<Boolean>();
    if (request.length > BUFFERED_BYTES) { // A socket has no timeout for writes.
      timeout.completeOnTimeout(true, until.remainingMillis(), MILLISECONDS).thenRun(this::close);
    }

    try {
      socket.getOutputStream().write(request);
    } finally {
      timeout.cancel(false);
    }
  }

  private Reply readReply(boolean isHead, int maxBodyBytes) throws IOException {
    int status;
    List<Map.Entry<String, String>> headers;
    do { // An informational response precedes the real one.
      status = Integer.parseInt(readLine().split(" ")[1]);
      headers = readHeaders();
    } while (status / 100 == 1);

    boolean hasBody = !isHead && status != 204 && status != 304;
    byte[] body = hasBody ? readBody(headers, maxBodyBytes) : new byte[0];

    if ("close".equalsIgnoreCase(find(headers, "Connection"))) {
      close();
    }
    return new Reply(status, headers, body);
  }

  private List<Map.Entry<String, String>> readHeaders() throws IOException {
    List<Map.Entry<String, String>> headers = new ArrayList<>();
    while (headers.size() < MAX_HEADERS) {
      String line = readLine();
      if (line.isEmpty()) {
        return headers;
      }

      String[] field = line.split(":", 2);
      headers.add(Map.entry(field[0], field[1].strip()));
    }
    throw new IOException("the response has too many headers");
  }

  private byte[] readBody(List<Map.Entry<String, String>> headers, int limit) throws IOException {
    if ("chunked".equalsIgnoreCase(find(headers, "Transfer-Encoding"))) {
      return readChunks(limit);
    }

    String length = find(headers, "Content-Length");
    return length == null ? readUntilClosed(limit) : read(Integer.parseInt(length), limit);
  }

  private byte[] readChunks(int limit) throws IOException {
    var body = new ByteArrayOutputStream();
    for (int size; (size = Integer.parseInt(readLine().split(";")[0], 16)) != 0; readLine()) {
      body.writeBytes(read(size, limit - body.size()));
    }

    readHeaders();
    return body.toByteArray();
  }

  private byte[] readUntilClosed(int limit) throws IOException {
    byte[] bytes = input.readNBytes(limit);
    if (input.read() >= 0) {
      throw new IOException("the response is too large");
    }

    close();
    return bytes;
  }

  private byte[] read(int size, int limit) throws IOException {
    if (size > limit) {
      throw new IOException("the response is too large");
    }

    byte[] bytes = input.readNBytes(size);
    if (bytes.length < size) {
      throw new EOFException("the server closed the connection");
    }
    return bytes;
  }

  private String readLine() throws IOException {
    var line = new ByteArrayOutputStream();
    for (int next; (next = input.read()) != '\n'; line.write(next)) {
      if (next < 0) {
        throw new EOFException("the server closed the connection");
      }
      if (line.size() == MAX_LINE_BYTES) {
        throw new IOException("the response has an overlong line");
      }
    }
    return line.toString(ISO_8859_1).strip();
  }

  private static String find(List<Map.Entry<String, String>> headers, String name) {
    return headers.stream()
        .filter(header -> header.getKey().equalsIgnoreCase(name))
        .map(Map.Entry::getValue)
        .findFirst()
        .orElse(null);
  }
}
