package vow.internal;

import java.net.URI;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A list of hosts. An element is HOST, for any port, or HOST:PORT, and *.DOMAIN matches all subdomains. */
public final class Hosts {
  private static final Pattern AUTHORITY = Pattern.compile("((?:\\*\\.)?[\\w.-]+|\\[[0-9a-f:.]+])(?::([0-9]+))?");

  private record Address(String host, String port) {}

  private final List<Address> elements;

  public Hosts(Collection<String> hosts) {
    elements = hosts.stream().map(Hosts::parseElement).toList();
  }

  public boolean contains(URI uri) {
    // URI.getHost() is null for a name with an underscore, which Docker Compose allows.
    String authority = uri.getRawAuthority() == null ? "" : uri.getRawAuthority();
    Address address = parse(authority.substring(authority.indexOf('@') + 1));
    if (address == null) {
      return false;
    }

    String defaultPort = "https".equalsIgnoreCase(uri.getScheme()) ? "443" : "80";
    String port = address.port() == null ? defaultPort : address.port();
    return elements.stream().anyMatch(
        element -> matches(element.host(), address.host()) && (element.port() == null || element.port().equals(port)));
  }

  private static boolean matches(String pattern, String host) {
    return pattern.startsWith("*.") ? host.endsWith(pattern.substring(1)) : host.equals(pattern);
  }

  private static Address parseElement(String element) {
    Address address = parse(element.strip());
    if (address == null) {
      throw Errors.BAD_OPTIONS.with(
          "invalid host '" + element + "'", "write HOST, HOST:PORT or *.DOMAIN, and not a URL");
    }
    return address;
  }

  private static Address parse(String authority) {
    Matcher match = AUTHORITY.matcher(authority.toLowerCase(Locale.ROOT));
    return match.matches() ? new Address(match.group(1), match.group(2)) : null;
  }
}
