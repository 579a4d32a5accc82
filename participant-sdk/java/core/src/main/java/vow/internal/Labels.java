package vow.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.Map;

/** The labels by which an operator finds a transaction or a saga. */
public final class Labels {
  private static final int MAX_LABELS = 15;
  private static final int MAX_BYTES = 128;

  private Labels() {}

  public static Map<String, String> validate(Map<String, String> labels) {
    if (labels.size() > MAX_LABELS || !labels.entrySet().stream().allMatch(Labels::isValid)) {
      throw Errors.BAD_OPTIONS.with("invalid labels " + labels.keySet(),
          "use at most 15 labels of up to 128 bytes, whose names have letters, digits, '_', '-' and '.'");
    }
    return labels;
  }

  public static ObjectNode addTo(ObjectNode request, Map<String, String> labels) {
    labels.entrySet().forEach(label -> request.withArrayProperty("labels").add(format(label)));
    return request;
  }

  private static boolean isValid(Map.Entry<String, String> label) {
    return label.getKey().matches("[A-Za-z0-9_.-]+") && label.getValue().matches("\\P{Cntrl}*")
        && format(label).getBytes(UTF_8).length <= MAX_BYTES;
  }

  private static String format(Map.Entry<String, String> label) {
    return label.getKey() + "=" + label.getValue();
  }
}
