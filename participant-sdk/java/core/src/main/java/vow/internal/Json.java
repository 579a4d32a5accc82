package vow.internal;

import com.fasterxml.jackson.annotation.JsonAutoDetect;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.json.JsonWriteFeature;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.JsonSerializer;
import com.fasterxml.jackson.databind.MapperFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.SerializerProvider;
import com.fasterxml.jackson.databind.cfg.JsonNodeFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.MissingNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;

/** The SDK's use of Jackson, which does not appear in the public interface. */
public final class Json {
  private static final JsonMapper MAPPER = JsonMapper.builder()
      .findAndAddModules()
      .disable(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS)
      .enable(SerializationFeature.WRITE_DATES_WITH_ZONE_ID)
      .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES, DeserializationFeature.ADJUST_DATES_TO_CONTEXT_TIME_ZONE)
      .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS, DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS)
      .disable(JsonNodeFeature.STRIP_TRAILING_BIGDECIMAL_ZEROES)
      .build();

  /** The order of a hash table, and that of the getters which reflection finds, can differ in each process. */
  private static final ObjectMapper DETERMINISTIC_MAPPER = MAPPER.rebuild()
      .enable(SerializationFeature.ORDER_MAP_ENTRIES_BY_KEYS)
      .enable(MapperFeature.SORT_PROPERTIES_ALPHABETICALLY)
      .addModule(new SimpleModule("sorted sets").addSerializer(Set.class, new SetSerializer(true)))
      .build();

  /** It also sees the fields without a getter, except those that are transient or ignored. */
  private static final ObjectMapper FIELD_MAPPER = DETERMINISTIC_MAPPER.copy()
      .setVisibility(PropertyAccessor.FIELD, JsonAutoDetect.Visibility.ANY)
      .registerModule(new SimpleModule("unordered sets").addSerializer(Set.class, new SetSerializer(false)));

  private static final class SetSerializer extends JsonSerializer<Object> {
    private final boolean keepsOrder; // of a set that has one

    SetSerializer(boolean keepsOrder) {
      this.keepsOrder = keepsOrder;
    }

    @Override
    public void serialize(Object set, JsonGenerator output, SerializerProvider provider) throws IOException {
      List<JsonNode> elements = new ArrayList<>();
      ((Set<?>) set).forEach(element -> elements.add(fromDeterministically(element)));

      if (!keepsOrder || !(set instanceof LinkedHashSet || set instanceof SortedSet)) {
        elements.sort(Comparator.comparing(JsonNode::toString));
      }
      provider.defaultSerializeValue(elements, output);
    }
  }

  private Json() {}

  public static ObjectNode object() {
    return JsonNodeFactory.instance.objectNode();
  }

  /** Returns the value, or a missing node if the bytes are not JSON. */
  public static JsonNode parse(byte[] text) {
    try {
      return MAPPER.readTree(text);
    } catch (IOException invalid) {
      return MissingNode.getInstance();
    }
  }

  public static byte[] format(JsonNode value) {
    try {
      return MAPPER.writeValueAsBytes(value);
    } catch (JsonProcessingException error) {
      throw new UncheckedIOException(error);
    }
  }

  public static String formatAsAscii(JsonNode value) {
    try {
      return MAPPER.writer().with(JsonWriteFeature.ESCAPE_NON_ASCII).writeValueAsString(value);
    } catch (JsonProcessingException error) {
      throw new UncheckedIOException(error);
    }
  }

  /** Converts a value of the application. Throws IllegalArgumentException if that is impossible. */
  public static JsonNode from(Object value) {
    return MAPPER.valueToTree(value);
  }

  /** Converts a value like {@link #from}. Equal values have the same text in every process. */
  public static JsonNode fromDeterministically(Object value) {
    return DETERMINISTIC_MAPPER.valueToTree(value);
  }

  /**
   * Throws IllegalArgumentException unless the JSON of a value yields an object of its class again, with all of its
   * fields. The classes of the JDK have serializers of their own.
   */
  public static void requireRestorable(Object value, JsonNode json, Class<?> type) {
    Object copy = to(json, type);
    if (value == null || copy == null || value.getClass().getModule() == Object.class.getModule()) {
      return;
    }

    if (!value.getClass().isInstance(copy) && !(value instanceof Iterable || value instanceof Map)) {
      throw new IllegalArgumentException(value.getClass().getName() + " would arrive as " + copy.getClass().getName());
    }
    if (json.isContainerNode() && !fieldsOf(value).equals(fieldsOf(copy))) {
      throw new IllegalArgumentException("JSON would lose a field of " + value.getClass().getName());
    }
  }

  /** As text, a number equals its copy even if a map has turned a long into an int. */
  private static String fieldsOf(Object value) {
    return FIELD_MAPPER.valueToTree(value).toString();
  }

  /** Throws IllegalArgumentException if the value does not fit the type. */
  public static <T> T to(JsonNode value, Class<T> type) {
    return value.isMissingNode() || type == Void.class ? null : MAPPER.convertValue(value, type);
  }
}
