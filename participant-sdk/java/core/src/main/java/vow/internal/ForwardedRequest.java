package vow.internal;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;

/**
 * A request on its way to another instance of the service. It has a connection of its own, because it must never be
 * repeated, and a failure on an idle connection would not show whether it has arrived.
 */
public final class ForwardedRequest {
  /** These describe one connection, or the framing of a body on it. */
  private static final Set<String> HOP_BY_HOP = Set.of("connection", "keep-alive", "proxy-authenticate",
      "proxy-authorization", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade", "expect");
  private static final Pattern REQUEST_LINE = Pattern.compile("[A-Za-z-]+ /[^\\s\\p{Cntrl}]* HTTP/1\\.1");

  private final String method;
  private final String target;
  private final List<Map.Entry<String, String>> headers;
  private final byte[] body;

  public ForwardedRequest(String method, String target, List<Map.Entry<String, String>> headers, byte[] body) {
    this.method = method;
    this.target = target;
    this.headers = endToEnd(headers);
    this.body = body;

    this.headers.removeIf(header -> header.getKey().equalsIgnoreCase("Content-Length"));
    addHeader("Content-Length", Integer.toString(body.length));
    addHeader("Connection", "close");
  }

  public void addHeader(String name, String value) {
    headers.add(Map.entry(name, value));
  }

  /**
   * Sends the request once, and returns the response without its hop-by-hop headers. Only the URL determines the
   * address. With TLS, the certificate must have the name in {@code certifiedHost}, or in the URL if that is null.
   */
  public HttpConnection.Reply send(String url, String certifiedHost, int maxBodyBytes, Deadline until)
      throws IOException {
    Endpoint endpoint = Endpoint.parseUrl(url).orElseThrow(() -> new IOException("the address is invalid"));
    String name = certifiedHost == null ? endpoint.host() : certifiedHost.replaceFirst(":[0-9]*$", "");
    byte[] bytes = encode();

    // The address of an instance that has gone may not respond at all.
    Deadline connected = Deadline.after(Coordinator.CALL_TIMEOUT).orEarlier(until);
    var connection = new HttpConnection(endpoint, endpoint.isHttps() ? defaultTls() : null, name, connected);
    try {
      HttpConnection.Reply reply = connection.exchange(bytes, method.equals("HEAD"), maxBodyBytes, until);
      return new HttpConnection.Reply(reply.status(), endToEnd(reply.headers()), reply.body());
    } finally {
      connection.close();
    }
  }

  private byte[] encode() throws IOException {
    List<String> lines = new ArrayList<>(List.of(method + " " + target + " HTTP/1.1"));
    headers.forEach(header -> lines.add(header.getKey() + ": " + header.getValue()));

    // A line break would let the caller append a second request.
    if (!REQUEST_LINE.matcher(lines.get(0)).matches()
        || lines.stream().anyMatch(line -> line.contains("\r") || line.contains("\n"))) {
      throw new IOException("the request has an invalid path or header");
    }

    var bytes = new ByteArrayOutputStream();
    bytes.writeBytes((String.join("\r\n", lines) + "\r\n\r\n").getBytes(ISO_8859_1));
    bytes.writeBytes(body);
    return bytes.toByteArray();
  }

  private static List<Map.Entry<String, String>> endToEnd(List<Map.Entry<String, String>> all) {
    Set<String> omitted = new HashSet<>(HOP_BY_HOP);
    all.stream()
        .filter(header -> header.getKey().equalsIgnoreCase("Connection"))
        .flatMap(header -> Stream.of(header.getValue().split(",")))
        .forEach(name -> omitted.add(name.strip().toLowerCase(Locale.ROOT)));

    List<Map.Entry<String, String>> kept = new ArrayList<>(all);
    kept.removeIf(header -> omitted.contains(header.getKey().toLowerCase(Locale.ROOT)));
    return kept;
  }

  private static SSLContext defaultTls() throws IOException {
    try {
      return SSLContext.getDefault();
    } catch (NoSuchAlgorithmException unusable) {
      throw new IOException(unusable.getMessage(), unusable);
    }
  }
}
