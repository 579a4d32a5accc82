package vow.internal;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A transaction's use of a resource, as the header vow-resources lists it.
 *
 * @param holder the signed address of the process that has a shared branch, or null
 */
public record Use(Kind kind, String holder) {
  public static final Use READ = new Use(Kind.READ, null);
  public static final Use WRITTEN = new Use(Kind.WRITTEN, null);
  public static final Pattern HOLDER = Pattern.compile("[A-Za-z0-9._:/\\[\\]-]{1,300}");

  private static final int MAX_ELEMENTS = 1000;
  private static final Pattern ELEMENT =
      Pattern.compile("((?:[A-Za-z0-9._-]|%[0-9A-F]{2})++)=(?:([rsw])|s:(" + HOLDER + "))");

  /** Of two uses of one resource, the later kind takes precedence. */
  public enum Kind { READ, SHARED, WRITTEN }

  /** Returns the uses by the name of their resource. The names of this SDK's resources need no escapes. */
  public static Optional<Map<String, Use>> parseList(String header) {
    String[] elements = header.split(",", -1);
    if (!elements[0].equals("1") || elements.length - 1 > MAX_ELEMENTS) {
      return Optional.empty();
    }

    Map<String, Use> uses = new LinkedHashMap<>();
    for (int index = 1; index < elements.length; index++) {
      Matcher match = ELEMENT.matcher(elements[index]);
      if (!match.matches() || uses.containsKey(match.group(1))) {
        return Optional.empty();
      }
      uses.put(match.group(1), parse(match.group(2), match.group(3)));
    }
    return Optional.of(uses);
  }

  public static String formatList(Map<String, Use> uses) {
    var header = new StringBuilder("1");
    uses.forEach((name, use) -> header.append(',').append(name).append('=').append(use.format()));
    return header.toString();
  }

  /** Returns the use that prevails. */
  public Use merge(Use later) {
    int order = later.kind.compareTo(kind);
    return order > 0 || order == 0 && later.holder != null ? later : this;
  }

  public boolean isRead() {
    return kind == Kind.READ;
  }

  public boolean isShared() {
    return kind == Kind.SHARED;
  }

  private static Use parse(String letter, String holder) {
    if ("r".equals(letter)) {
      return READ;
    }
    return "w".equals(letter) ? WRITTEN : new Use(Kind.SHARED, holder);
  }

  private String format() {
    return switch (kind) {
      case READ -> "r";
      case SHARED -> holder == null ? "s" : "s:" + holder;
      case WRITTEN -> "w";
    };
  }
}
