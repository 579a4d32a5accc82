package vow;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Pattern;
import vow.internal.Errors;
import vow.internal.Json;

/**
 * A message for {@link Resource#publish}. Begin with {@link #of}.
 *
 * <pre>{@code
 * Message message = Message.of("order-placed", "order-17", "{}").withHeader("tenant", "north").withLockKey();
 * }</pre>
 *
 * @param topic the topic, which selects the routes of the relay
 * @param key the key; the messages of one topic and key are delivered in order
 * @param payload at most 512 KiB
 * @param headers further headers for the consumer
 * @param lockKey true to lock the key until the commit, which orders the messages even if their writers share no row
 */
public record Message(String topic, String key, byte[] payload, Map<String, String> headers, boolean lockKey) {
  private static final Pattern TOPIC = Pattern.compile("(?!\\.\\.?$)[A-Za-z0-9._-]{1,249}");
  private static final Pattern HEADER_NAME = Pattern.compile("[A-Za-z0-9._-]{1,64}");
  private static final Pattern RESERVED_HEADER = Pattern.compile("id|traceparent|tx[_-]xid|(ce[_-]|vow-).*");
  private static final Pattern CONTROL_CHARACTER = Pattern.compile("[\\x00-\\x1f\\x7f]");

  /** {@return a message without headers} */
  public static Message of(String topic, String key, byte[] payload) {
    return new Message(topic, key, payload, Map.of(), false);
  }

  /** {@return a message without headers, whose payload is this text in UTF-8} */
  public static Message of(String topic, String key, String payload) {
    return of(topic, key, payload == null ? null : payload.getBytes(UTF_8));
  }

  /** {@return a copy with a further header} */
  public Message withHeader(String name, String value) {
    Map<String, String> all = new HashMap<>(headers);
    all.put(name, value);
    return new Message(topic, key, payload, all, lockKey);
  }

  /** {@return a copy that locks its key} */
  public Message withLockKey() {
    return new Message(topic, key, payload, headers, true);
  }

  /** Validates the message. Returns its headers as JSON in ASCII, or null if there are none. */
  String encodeHeaders(String traceparent) {
    require(topic != null && TOPIC.matcher(topic).matches(), "the topic must match [A-Za-z0-9._-]{1,249}");
    requireText("the key", key, 255);
    require(payload != null && payload.length <= 512 << 10, "the payload must have at most 524288 bytes");

    var encoded = Json.object();
    int bytes = 0;
    for (Map.Entry<String, String> header : headers.entrySet()) {
      String name = String.valueOf(header.getKey()).toLowerCase(Locale.ROOT);
      String value = header.getValue();
      require(
          HEADER_NAME.matcher(String.valueOf(header.getKey())).matches(), "a header's name must match " + HEADER_NAME);
      require(!RESERVED_HEADER.matcher(name).matches() && !encoded.has(name),
          "the header " + name + " is reserved or repeated");
      require(
          isUnicode(value) && !CONTROL_CHARACTER.matcher(value).find(), "the header " + name + " has an invalid value");

      encoded.put(name, value);
      bytes += name.length() + value.getBytes(UTF_8).length;
    }
    require(encoded.size() <= 64 && bytes <= 8192, "there may be at most 64 headers, with 8192 bytes together");

    if (traceparent != null) {
      encoded.put("traceparent", traceparent);
    }
    return encoded.isEmpty() ? null : Json.formatAsAscii(encoded);
  }

  static void requireText(String subject, String text, int maxBytes) {
    boolean isValid =
        isUnicode(text) && !text.isEmpty() && text.indexOf(0) < 0 && text.getBytes(UTF_8).length <= maxBytes;
    require(isValid, subject + " must have 1 to " + maxBytes + " bytes of UTF-8, without U+0000");
  }

  private static boolean isUnicode(String text) {
    return text != null && UTF_8.newEncoder().canEncode(text);
  }

  private static void require(boolean condition, String rule) {
    if (!condition) {
      throw Errors.INVALID_MESSAGE.with(rule);
    }
  }
}
