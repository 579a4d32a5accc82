package vow.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HexFormat;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The names and headers of the protocol. A name that has passed a parser is safe inside a string literal of SQL. */
public final class Names {
  public static final String ROOT_PATH = "0".repeat(16);
  public static final String SHARED_PATH = "f".repeat(16);
  public static final Pattern XID = Pattern.compile("[0-9a-v]{40}");
  public static final Pattern RESOURCE = Pattern.compile("[A-Za-z0-9._-]{1,64}");
  /** The name of an action, a saga, a step or a signal. */
  public static final Pattern CALLBACK = Pattern.compile("[A-Za-z0-9_-]{1,64}");

  static final long MAX_SEQUENCE = (1L << 28) - 1;
  private static final long MAX_NONCE = (1L << 40) - 1;
  private static final Pattern CONTEXT = Pattern.compile("1\\.(" + XID + ")\\.([0-9a-f]{16})(\\..*)?");
  private static final Pattern PREPARATION = Pattern.compile("1\\.([0-9a-z_-]{1,10})\\.([0-9]{1,13})");
  private static final Pattern STEP_KEY =
      Pattern.compile("((" + XID + ")(?:\\.[0-9]+)?/([A-Za-z0-9_-]{1,64}))(/undo)?(?:/([0-9]{1,9}))?");
  private static final SecureRandom RANDOM = new SecureRandom();

  /** The position of a request in a transaction. */
  public record Context(String xid, String path) {}

  /** One attempt at a branch, as a commit lists it. */
  public record Preparation(String branch, long nonce) {
    /** Returns whether the branch is a try of TCC, whose writes are visible until it is rolled back. */
    public boolean isTcc() {
      return branch.startsWith("-");
    }
  }

  /** A request for a saga step. The xid and the branch identify the row that it shares with its compensation. */
  public record Step(String xid, String branch, String name, boolean isCompensation, int generation) {}

  private Names() {}

  /** Returns the xid with these fields. It has only the low bits of the session's ID. */
  public static String xid(
      long cluster, long term, long beginMillis, long timeoutSeconds, long epoch, long session, long sequence) {
    // Each group of fields has a multiple of five bits, and so fills whole digits.
    return digits(cluster << 28 | term, 12) + digits(beginMillis << 18 | timeoutSeconds, 12)
        + digits(epoch << 16 | (session & MAX_SEQUENCE) >> 12, 8) + digits((session & 0xfff) << 28 | sequence, 8);
  }

  private static String digits(long number, int count) {
    String digits = Long.toString(number, 32);
    return "0".repeat(count - digits.length()) + digits;
  }

  public static long cluster(String xid) {
    return Long.parseLong(xid, 0, 7, 32) / 8;
  }

  public static long deadlineMillis(String xid) {
    return Long.parseLong(xid, 12, 21, 32) / 8 + 1000 * (Long.parseLong(xid, 20, 24, 32) % (1 << 18));
  }

  public static boolean isRegistered(String xid) {
    return Character.digit(xid.charAt(28), 32) % 2 == 1;
  }

  public static String callPath(String path, int index) {
    return sha256(path + "." + index).substring(0, 16);
  }

  public static String branch(String path, String resource) {
    return sha256(path + "." + resource).substring(0, 10);
  }

  /** Returns the branch of a try. {@code index} counts the tries of a path on all resources. */
  public static String barrier(String path, String resource, int index) {
    return "-" + sha256(path + "." + resource + "." + index).substring(0, 9);
  }

  /** Returns the least xid of a cluster. */
  public static String firstXid(long cluster) {
    return xid(cluster, 0, 0, 0, 0, 0, 0);
  }

  public static String preparedName(String xid, Preparation preparation) {
    return "vow." + xid + "." + preparation.branch() + "." + digits(preparation.nonce(), 8);
  }

  public static long randomNonce() {
    return 1 + RANDOM.nextLong(MAX_NONCE);
  }

  public static long randomEnlistment() {
    return 1 + RANDOM.nextLong(Long.MAX_VALUE);
  }

  public static String randomHex(int digits) {
    byte[] bytes = new byte[digits / 2];
    RANDOM.nextBytes(bytes);
    return HexFormat.of().formatHex(bytes);
  }

  public static Optional<Context> parseContext(String header) {
    Matcher match = CONTEXT.matcher(header);
    return match.matches() ? Optional.of(new Context(match.group(1), match.group(2))) : Optional.empty();
  }

  public static Optional<List<Preparation>> parseBranches(String header) {
    if (header.equals("1")) {
      return Optional.of(List.of());
    }

    List<Preparation> preparations = new ArrayList<>();
    for (String element : header.split(",", -1)) {
      Matcher match = PREPARATION.matcher(element);
      if (!match.matches() || Long.parseLong(match.group(2)) > MAX_NONCE) {
        return Optional.empty();
      }
      preparations.add(new Preparation(match.group(1), Long.parseLong(match.group(2))));
    }
    return Optional.of(preparations);
  }

  public static String formatBranches(Collection<Preparation> preparations) {
    if (preparations.isEmpty()) {
      return "1";
    }
    return preparations.stream()
        .map(each -> "1." + each.branch() + "." + each.nonce())
        .collect(Collectors.joining(","));
  }

  /** Parses the headers Vow-Saga, Vow-Step and Idempotency-Key, which must agree. */
  public static Optional<Step> parseStep(String saga, String step, String key) {
    Matcher match = STEP_KEY.matcher(key);
    if (!match.matches() || !match.group(1).equals(saga + "/" + step)) {
      return Optional.empty();
    }

    String branch = "-_" + digits(Long.parseLong(sha256(match.group(1)), 0, 10, 16), 8);
    int generation = match.group(5) == null ? 0 : Integer.parseInt(match.group(5));
    return Optional.of(new Step(match.group(2), branch, match.group(3), match.group(4) != null, generation));
  }

  /** Returns the longest prefix that has at most this many bytes in UTF-8. */
  public static String truncate(String text, int maxBytes) {
    byte[] bytes = text.getBytes(UTF_8);
    if (bytes.length <= maxBytes) {
      return text;
    }

    int end = maxBytes;
    while ((bytes[end] & 0xC0) == 0x80) { // a continuation byte
      end--;
    }
    return new String(bytes, 0, end, UTF_8);
  }

  private static String sha256(String text) {
    try {
      return HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(text.getBytes(UTF_8)));
    } catch (NoSuchAlgorithmException impossible) {
      throw new AssertionError(impossible);
    }
  }
}
