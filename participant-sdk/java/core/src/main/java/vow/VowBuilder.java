package vow;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import javax.net.ssl.SSLContext;
import vow.internal.Coordinator;
import vow.internal.Endpoint;
import vow.internal.Errors;
import vow.internal.PemFiles;

/**
 * The settings of a {@link Vow}. A token, a TLS setting or an {@code https://} endpoint enables TLS for all nodes.
 *
 * <pre>{@code
 * Vow vow = Vow.builder()
 *     .endpoints("vow-a,vow-b,vow-c")
 *     .caFile(Path.of("/run/secrets/vow-ca.crt"))
 *     .token(System.getenv("ORDERS_TOKEN"))
 *     .hosts(List.of("payments:8080"))
 *     .callHeader("X-Service-Token", System.getenv("SERVICE_TOKEN"))
 *     .build();
 * }</pre>
 */
public final class VowBuilder {
  Duration timeout = Duration.ofSeconds(10);
  Duration outcomeTimeout = Duration.ofSeconds(30);
  Duration leaseTtl = Duration.ofSeconds(10);
  boolean xaForLocal;
  List<String> hosts = List.of();
  List<String> sharedHosts = List.of();
  List<String> separateHosts = List.of();
  List<String> seataHosts = List.of();
  final Map<String, String> callHeaders = new HashMap<>();
  Tracer tracer;
  FailurePredicate failurePredicate = (status, headers, body) -> false;
  boolean share = true;
  String service;

  private Duration coordinatorTimeout = Duration.ofSeconds(5);
  private String endpoints;
  private String instanceUrl;
  private String token;
  private Path caFile;
  private Path certFile;
  private Path keyFile;
  private Supplier<SSLContext> sslContext;

  VowBuilder(Map<String, String> variables) {
    Map<String, String> environment = new HashMap<>(variables);
    environment.values().removeIf(String::isEmpty);

    endpoints = environment.getOrDefault("VOW_ENDPOINTS", "127.0.0.1");
    service = environment.get("VOW_SERVICE");
    instanceUrl = environment.get("VOW_INSTANCE_URL");
    token = environment.get("VOW_TOKEN");
    caFile = path(environment.get("VOW_CA_FILE"));
    certFile = path(environment.get("VOW_CERT_FILE"));
    keyFile = path(environment.get("VOW_KEY_FILE"));
  }

  /** Sets the nodes, separated by commas. The default is VOW_ENDPOINTS, or else 127.0.0.1. */
  public VowBuilder endpoints(String value) {
    endpoints = value;
    return this;
  }

  /** Sets the bearer token. The default is VOW_TOKEN. */
  public VowBuilder token(String value) {
    token = value;
    return this;
  }

  /** Sets the PEM file of the nodes' authorities. The default is VOW_CA_FILE, or else the JVM's authorities. */
  public VowBuilder caFile(Path value) {
    caFile = value;
    return this;
  }

  /** Sets the PEM file of the client certificate. The default is VOW_CERT_FILE. */
  public VowBuilder certFile(Path value) {
    certFile = value;
    return this;
  }

  /** Sets the PEM file of the certificate's key, in PKCS#8. The default is VOW_KEY_FILE. */
  public VowBuilder keyFile(Path value) {
    keyFile = value;
    return this;
  }

  /** Replaces the three files with a source of the context for each new connection. */
  public VowBuilder sslContext(Supplier<SSLContext> value) {
    sslContext = value;
    return this;
  }

  /** Sets the default time limit of a transaction, and that of a saga step or a TCC callback. The default is 10 s. */
  public VowBuilder timeout(Duration value) {
    timeout = requirePositive(value);
    return this;
  }

  /** Sets the time without a coordinator after which new work fails. The default is 5 s. */
  public VowBuilder coordinatorTimeout(Duration value) {
    coordinatorTimeout = requirePositive(value);
    return this;
  }

  /** Sets the time after its deadline for which the outcome of a transaction is queried. The default is 30 s. */
  public VowBuilder outcomeTimeout(Duration value) {
    outcomeTimeout = requirePositive(value);
    return this;
  }

  /** Sets the time after which a process that has stopped responding loses its named locks. The default is 10 s. */
  public VowBuilder leaseTtl(Duration value) {
    leaseTtl = requirePositive(value);
    return this;
  }

  /**
   * Lets a local transaction on MySQL get a second database or a call later, as on PostgreSQL. Each then begins with
   * XA START, after which MySQL rejects DDL. The default is false.
   */
  public VowBuilder xaForLocal(boolean value) {
    xaForLocal = value;
    return this;
  }

  /** Lists the services that take part in transactions, each as HOST, HOST:PORT or *.DOMAIN. */
  public VowBuilder hosts(Collection<String> value) {
    hosts = List.copyOf(value);
    return this;
  }

  /** Lists the services whose calls always have the mode {@link CallMode#SHARED}. They take part too. */
  public VowBuilder sharedHosts(Collection<String> value) {
    sharedHosts = List.copyOf(value);
    return this;
  }

  /** Lists the services whose calls always have the mode {@link CallMode#SEPARATE}. They take part too. */
  public VowBuilder separateHosts(Collection<String> value) {
    separateHosts = List.copyOf(value);
    return this;
  }

  /** Lists the services that use Seata's client. Only a registered transaction can call them. */
  public VowBuilder seataHosts(Collection<String> value) {
    seataHosts = List.copyOf(value);
    return this;
  }

  /** Adds a header to each call in a transaction, such as the secret for which the called services trust this one. */
  public VowBuilder callHeader(String name, String value) {
    callHeaders.put(name, value);
    return this;
  }

  /**
   * Set this to false in a process that is frozen between requests. It then shares no branch, prepares before it
   * responds, and opens no session. The default is true.
   */
  public VowBuilder share(boolean value) {
    share = value;
    return this;
  }

  /**
   * Names this service. Only instances with the same name forward shared calls to each other. The default is
   * VOW_SERVICE, or else the header Host of each request.
   */
  public VowBuilder service(String value) {
    service = value;
    return this;
  }

  /**
   * Sets the address at which the service's other instances reach this one. The default is VOW_INSTANCE_URL, or else
   * the local address of each request's connection.
   */
  public VowBuilder instanceUrl(String value) {
    instanceUrl = value;
    return this;
  }

  /** Sets the test for this service's responses that report a failure with the status 2xx. */
  public VowBuilder failurePredicate(FailurePredicate value) {
    failurePredicate = value;
    return this;
  }

  /** Sets the receiver of spans. */
  public VowBuilder tracer(Tracer value) {
    tracer = value;
    return this;
  }

  /** {@return the client} It connects at its first need. */
  public Vow build() {
    return new Vow(this);
  }

  String validInstanceUrl() {
    if (instanceUrl != null && Endpoint.parseUrl(instanceUrl).isEmpty()) {
      throw Errors.BAD_OPTIONS.with("invalid instance URL '" + instanceUrl + "'",
          "write http://HOST[:PORT] or https://HOST[:PORT], without a path");
    }
    return instanceUrl;
  }

  Coordinator newCoordinator() {
    List<Endpoint> nodes = Endpoint.parseList(endpoints);
    if (nodes.isEmpty()) {
      throw Errors.BAD_OPTIONS.with(
          "the endpoints '" + endpoints + "' have no HTTP address", "list the nodes with the port 7480");
    }
    if (token != null && !token.matches("\\p{Graph}+")) {
      throw Errors.BAD_OPTIONS.with("the token is empty or has an invalid character", "remove any line break from it");
    }

    Supplier<SSLContext> tls = sslContext;
    boolean hasFiles = caFile != null || certFile != null || keyFile != null;
    if (tls == null && (hasFiles || token != null || nodes.stream().anyMatch(Endpoint::isHttps))) {
      tls = new PemFiles(caFile, certFile, keyFile);
      tls.get(); // An unusable file fails the start.
    }
    return new Coordinator(nodes, tls, token, coordinatorTimeout);
  }

  private static Path path(String text) {
    return text == null ? null : Path.of(text);
  }

  private static Duration requirePositive(Duration duration) {
    if (duration.compareTo(Duration.ZERO) <= 0) {
      throw Errors.BAD_OPTIONS.with("invalid timeout " + duration, "make it positive");
    }
    return duration;
  }
}
