package vow.internal;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The HTTP address of a node, or of an instance of a service. An IPv6 address keeps its brackets. */
public record Endpoint(String host, int port, boolean isHttps) {
  private static final int HTTP_PORT = 7480;
  private static final int THRIFT_PORT = 7400;
  private static final Pattern ELEMENT =
      Pattern.compile("(?:(http|https|vow)://)?([\\w.-]+|\\[[0-9A-Fa-f:.]+])(?::([0-9]{1,5}))?/?");

  /** Parses a value of VOW_ENDPOINTS, and skips its Thrift addresses. */
  public static List<Endpoint> parseList(String text) {
    List<Endpoint> endpoints = new ArrayList<>();
    for (String element : text.split(",", -1)) {
      Matcher match = ELEMENT.matcher(element.strip());
      int port = match.matches() && match.group(3) != null ? Integer.parseInt(match.group(3)) : HTTP_PORT;
      if (!match.matches() || port > 65535) {
        throw Errors.BAD_OPTIONS.with("invalid endpoint '" + element + "'", "write [http://|https://]HOST[:PORT]");
      }

      String scheme = match.group(1);
      boolean isThrift = scheme == null ? port == THRIFT_PORT : scheme.equals("vow");
      if (!isThrift) {
        endpoints.add(new Endpoint(match.group(2), port, "https".equals(scheme)));
      }
    }
    return endpoints;
  }

  /** Parses the URL of an instance, which has no path. */
  public static Optional<Endpoint> parseUrl(String url) {
    Matcher match = ELEMENT.matcher(url);
    if (!match.matches() || !url.matches("https?://.*")) {
      return Optional.empty();
    }

    boolean isHttps = match.group(1).equals("https");
    int defaultPort = isHttps ? 443 : 80;
    int port = match.group(3) == null ? defaultPort : Integer.parseInt(match.group(3));
    return port > 65535 ? Optional.empty() : Optional.of(new Endpoint(match.group(2), port, isHttps));
  }

  @Override
  public String toString() {
    return host + ":" + port;
  }
}
