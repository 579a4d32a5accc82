package vow;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import vow.internal.Endpoint;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;

/** The SDK agrees with the vectors that all SDKs share. */
class VectorsTest {
  private final JsonNode vectors = Json.parse(Files.readAllBytes(Path.of("../../vectors.json")));

  VectorsTest() throws IOException {}

  @Test
  void xids() {
    for (JsonNode each : section("xids")) {
      String xid = text(each, "xid");
      assertEquals(each.get("cluster_id").asLong(), Names.cluster(xid));
      assertEquals(each.get("deadline_ms").asLong(), Names.deadlineMillis(xid));
      assertEquals(each.get("session").asLong() >= 1 << 27, Names.isRegistered(xid));
    }
  }

  @Test
  void pathsAndNames() {
    for (JsonNode each : section("stateless_call_paths")) {
      assertEquals(text(each, "call_path"), Names.callPath(text(each, "path"), each.get("index").asInt()));
    }
    for (JsonNode each : section("stateless_branch_names")) {
      assertEquals(text(each, "branch"), Names.branch(text(each, "path"), text(each, "resource")));
    }
    for (JsonNode each : section("prepared_names")) {
      assertEquals(text(each, "name"), Names.preparedName(text(each, "xid"), preparation(each)));
    }
  }

  @Test
  void headers() {
    for (JsonNode each : section("contexts")) {
      var context = new Names.Context(text(each, "xid"), "%016x".formatted(Long.parseUnsignedLong(text(each, "path"))));
      assertEquals(Optional.of(context), Names.parseContext(text(each, "header")));
    }
    for (JsonNode each : section("branch_lists")) {
      List<Names.Preparation> branches = each.get("branches").valueStream().map(VectorsTest::preparation).toList();
      assertEquals(Optional.of(branches), Names.parseBranches(text(each, "header")));
      assertEquals(text(each, "header"), Names.formatBranches(branches));
    }

    section("invalid_contexts").forEach(each -> assertTrue(Names.parseContext(each.asText()).isEmpty(), each.asText()));
    section("invalid_branch_lists")
        .forEach(each -> assertTrue(Names.parseBranches(each.asText()).isEmpty(), each.asText()));
  }

  @Test
  void steps() {
    for (JsonNode each : section("http_steps")) {
      var step = new Names.Step(text(each, "xid"), text(each, "branch"), text(each, "step"),
          each.get("is_compensation").asBoolean(), each.get("generation").asInt());
      assertEquals(Optional.of(step), Names.parseStep(text(each, "saga"), text(each, "step"), text(each, "key")));
      assertEquals(Optional.empty(), Names.parseStep(text(each, "saga"), "other", text(each, "key")));
    }
  }

  @Test
  void endpoints() {
    for (JsonNode each : section("endpoints")) {
      assertEquals(each.get("http").valueStream().map(JsonNode::asText).toList(),
          Endpoint.parseList(text(each, "text")).stream().map(Endpoint::toString).toList());
    }
    section("invalid_endpoints")
        .forEach(each -> assertThrows(VowException.class, () -> Endpoint.parseList(each.asText())));
  }

  @Test
  void messages() {
    section("messages").forEach(each -> message(each).encodeHeaders(null));
    section("invalid_messages").forEach(
        each -> assertThrows(VowException.class, () -> message(each).encodeHeaders(null), each.toString()));
  }

  @Test
  void mysqlErrors() {
    for (JsonNode each : section("mysql_errors")) {
      each.get("numbers").forEach(number -> assertEquals(text(each, "code"), Errors.mysql(number.asInt()).code()));
    }
  }

  private JsonNode section(String name) {
    assertFalse(vectors.path(name).isEmpty(), name);
    return vectors.get(name);
  }

  private static String text(JsonNode object, String field) {
    return object.get(field).asText();
  }

  private static Names.Preparation preparation(JsonNode object) {
    return new Names.Preparation(text(object, "branch"), object.get("nonce").asLong());
  }

  private static Message message(JsonNode object) {
    Map<String, String> headers = new HashMap<>();
    object.get("headers").forEachEntry((name, value) -> headers.put(name, value.asText()));
    return new Message(text(object, "topic"), text(object, "key"), new byte[0], headers, false);
  }
}
