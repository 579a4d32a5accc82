package vow.database;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import vow.internal.Json;

/** The scanner agrees with the corpus that all SDKs share. */
class SqlTextTest {
  private static final int MAX_READS_PER_CHARACTER = 16;

  private final JsonNode corpus = Json.parse(Files.readAllBytes(Path.of("../../sql_corpus.json")));

  /** A text that measures the scanner's work in reads of a character, which do not depend on the machine. */
  private static final class MeteredText implements CharSequence {
    private final String text;
    private long reads;

    MeteredText(String text) {
      this.text = text;
    }

    @Override
    public int length() {
      return text.length();
    }

    @Override
    public char charAt(int index) {
      assertTrue(++reads <= (long) MAX_READS_PER_CHARACTER * length(), "the scanner is not linear");
      return text.charAt(index);
    }

    @Override
    public CharSequence subSequence(int start, int end) {
      throw new AssertionError("the reads of a copy would not count");
    }

    @Override
    public String toString() {
      throw new AssertionError("the reads of a copy would not count");
    }
  }

  SqlTextTest() throws IOException {}

  @TestFactory
  List<DynamicTest> findsControlSessionLocksAndReads() {
    return forEachDialect("cases", (each, isPostgres) -> assertFindings(each, each.get("sql").asText(), isPostgres));
  }

  @TestFactory
  List<DynamicTest> takesLinearTime() {
    return forEachDialect("large", (each, isPostgres) -> {
      String sql = each.get("start").asText() + each.get("repeat").asText().repeat(20_000) + each.get("end").asText();
      assertFindings(each, new MeteredText(sql), isPostgres);
    });
  }

  private static void assertFindings(JsonNode expected, CharSequence sql, boolean isPostgres) {
    SqlText.Findings findings = SqlText.scan(sql, isPostgres);
    assertEquals(expected.get("control").asBoolean(), findings.control() != null, expected::toString);
    assertEquals(expected.path("session_lock").textValue(), findings.sessionLock(), expected::toString);
    if (expected.has("read")) {
      assertEquals(expected.get("read").asBoolean(), findings.isRead(), expected::toString);
    }
  }

  private List<DynamicTest> forEachDialect(String section, BiConsumer<JsonNode, Boolean> check) {
    List<DynamicTest> tests = new ArrayList<>();
    for (JsonNode each : corpus.get(section)) {
      for (JsonNode entry : each.get("dialects")) {
        String dialect = entry.asText();
        if (!dialect.equals("sqlite")) {
          String name = each.get("name").asText() + " in " + dialect;
          tests.add(dynamicTest(name, () -> check.accept(each, dialect.equals("postgres"))));
        }
      }
    }

    assertFalse(tests.isEmpty());
    return tests;
  }
}
