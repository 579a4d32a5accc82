package vow.spring.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import java.security.MessageDigest;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import vow.Exchange;
import vow.Vow;
import vow.VowException;
import vow.internal.Errors;
import vow.internal.Json;
import vow.spring.VowProperties;

/** A request of a protocol other than HTTP. Its result still has a status of HTTP, by which the SDK decides. */
abstract class RpcExchange implements Exchange {
  private final String name;
  private final UnaryOperator<String> metadata;
  private final VowProperties.Header trustedHeader; // null if no caller is trusted

  /** The headers for the response. */
  final Map<String, String> results = new HashMap<>();
  /** The SDK's error that replaces the handler's response, or null. */
  JsonNode problem;

  /** {@code metadata} returns the value of a name in lower case, or null. */
  RpcExchange(String name, UnaryOperator<String> metadata, VowProperties.Header trustedHeader) {
    this.name = name;
    this.metadata = metadata;
    this.trustedHeader = trustedHeader;
  }

  /** Fails the request, whose transaction ends when the handler returns. */
  static VowException rejectAsynchronous(Vow vow, String name) {
    return vow.current().orElseThrow().fail(Errors.BAD_OPTIONS.with(
        "'" + name + "' has returned before its response", "in a transaction, do the work and respond on the same thread"));
  }

  @Override
  public String name() {
    return name;
  }

  @Override
  public List<String> headers(String header) {
    return Stream.ofNullable(metadata.apply(header.toLowerCase(Locale.ROOT))).toList();
  }

  @Override
  public boolean isTrusted() {
    return trustedHeader != null && headers(trustedHeader.name()).stream()
        .anyMatch(value -> MessageDigest.isEqual(value.getBytes(UTF_8), trustedHeader.value().getBytes(UTF_8)));
  }

  /** These protocols do not reveal whether a method writes. */
  @Override
  public boolean mustUseTransaction() {
    return false;
  }

  @Override
  public byte[] body() {
    return new byte[0];
  }

  @Override
  public String responseHeader(String header) {
    return null;
  }

  @Override
  public Throwable handledException() {
    return null;
  }

  @Override
  public void setHeader(String header, String value) {
    if (header.startsWith("vow-")) {
      results.put(header, value);
    }
  }

  @Override
  public void replaceResponse(int status, String contentType, byte[] body) {
    problem = Json.parse(body);
  }
}
