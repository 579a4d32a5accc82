package vow.spring.web;

import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletRequestWrapper;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.net.URLDecoder;
import java.net.URLEncoder;
import java.nio.charset.Charset;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.StringJoiner;
import java.util.stream.Stream;
import org.springframework.http.MediaType;
import vow.internal.Errors;

/**
 * A request as the container has received it, for forwarding. Earlier filters may have changed its path and headers,
 * and the other instance will run the same filters again.
 */
final class ReceivedRequest {
  private final HttpServletRequest filtered;
  private final HttpServletRequest original;

  ReceivedRequest(HttpServletRequest request) {
    ServletRequest inner = request;
    while (inner instanceof ServletRequestWrapper wrapper) {
      inner = wrapper.getRequest();
    }

    filtered = request;
    original = (HttpServletRequest) inner;
  }

  /** Returns null for a Unix socket. */
  String localUrl() {
    String address = original.getLocalAddr();
    if (address == null || original.getLocalPort() <= 0) {
      return null;
    }

    // The request's own isSecure() may come from X-Forwarded-Proto. An IPv6 zone has no meaning on another host.
    String scheme = original.getServletConnection().isSecure() ? "https" : "http";
    String ip = address.replaceAll("[\\[\\]]|%.*", "");
    return scheme + "://" + (ip.contains(":") ? "[" + ip + "]" : ip) + ":" + original.getLocalPort();
  }

  String method() {
    return original.getMethod();
  }

  String target() {
    String query = original.getQueryString();
    return original.getRequestURI() + (query == null ? "" : "?" + query);
  }

  List<Map.Entry<String, String>> headers() {
    List<Map.Entry<String, String>> headers = new ArrayList<>();
    for (String name : Collections.list(original.getHeaderNames())) {
      Collections.list(original.getHeaders(name)).forEach(value -> headers.add(Map.entry(name, value)));
    }
    return headers;
  }

  /** Throws if an earlier filter has consumed or changed the body, unless it has only parsed a form. */
  byte[] readBody(int maxBytes) throws IOException {
    var input = filtered.getInputStream();
    byte[] body = input.readNBytes(maxBytes);
    if (input.read() >= 0) {
      throw Errors.BODY_TOO_LARGE.with(method() + " " + original.getRequestURI(), maxBytes);
    }

    if (body.length == 0 && hasType(MediaType.APPLICATION_FORM_URLENCODED_VALUE)) {
      return encodeForm();
    }

    long length = original.getContentLengthLong();
    if (length >= 0 && body.length != length || body.length == 0 && hasType("multipart/")) {
      throw new IOException("a servlet filter before Vow's has consumed the body of the request");
    }
    return body;
  }

  private boolean hasType(String prefix) {
    return String.valueOf(original.getContentType()).toLowerCase(Locale.ROOT).startsWith(prefix);
  }

  /** The values of a parameter are those of the query, followed by those of the form. */
  private byte[] encodeForm() {
    Charset charset = Charset.forName(Objects.requireNonNullElse(filtered.getCharacterEncoding(), UTF_8.name()));
    List<String> namesInQuery = Stream.of(Objects.requireNonNullElse(original.getQueryString(), "").split("&"))
        .map(parameter -> URLDecoder.decode(parameter.split("=", 2)[0], UTF_8))
        .toList();

    var form = new StringJoiner("&");
    filtered.getParameterMap().forEach((name, values) -> Stream.of(values)
        .skip(Collections.frequency(namesInQuery, name))
        .forEach(value -> form.add(URLEncoder.encode(name, charset) + "=" + URLEncoder.encode(value, charset))));
    return form.toString().getBytes(charset);
  }
}
