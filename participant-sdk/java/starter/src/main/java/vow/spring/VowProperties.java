package vow.spring;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.boot.convert.DurationUnit;
import org.springframework.util.unit.DataSize;
import vow.internal.Errors;

/**
 * The properties with the prefix {@code vow}.
 *
 * @param enabled Whether to configure Vow.
 * @param resources Resource name of each DataSource bean that takes part in transactions, by bean name. A target
 *     of dynamic-datasource or ShardingSphere counts as a bean. An agent must serve the database under that name.
 * @param exempt Names of DataSource beans whose statements may commit separately from a transaction.
 * @param schemas Schema of Vow's tables, by resource name, where the connection's search path lacks it.
 * @param hosts Services that take part in transactions, each as HOST, HOST:PORT or *.DOMAIN.
 * @param sharedHosts Services whose calls always continue the branches of earlier calls. They take part too.
 * @param separateHosts Services whose calls always have branches of their own, for different rows. They take part too.
 * @param seataHosts Services that use Seata's client. Only a registered transaction can call them.
 * @param trustedHeader Header that proves that a caller may send a transaction or a saga step, as "NAME: VALUE".
 * @param callHeader Header to add to each call in a transaction, as "NAME: VALUE".
 * @param allowUnused Path patterns whose handlers may succeed in a transaction without using it.
 * @param share Whether this service keeps running after a response, and so can share a branch or prepare it later.
 * @param unsharedPaths Path patterns whose handlers do neither.
 * @param service Name that the instances of this service have in common. The default is spring.application.name.
 * @param instanceUrl Address at which the other instances reach this one. The default is that of each connection.
 * @param steps Path patterns of HTTP saga steps, by resource name. Needed only with several resources.
 * @param maxBody Largest response in a transaction, which is buffered until the vote, and largest forwarded request.
 * @param timeout Default time limit of each attempt at a transaction, and that of a saga step or a TCC callback.
 * @param coordinatorTimeout Time without a coordinator after which new transactions fail.
 * @param outcomeTimeout Time after its deadline for which the outcome of a transaction is queried.
 * @param leaseTtl Time after which a process that has stopped responding loses its named locks.
 * @param xaForLocal Whether a plain @Transactional on MySQL begins with XA START, so that it can use a second database.
 * @param rejectRequiresNew Whether a write with REQUIRES_NEW fails inside a distributed transaction, unless its
 *     annotation has the label "vow.independent".
 * @param endpoints HTTP addresses of the coordinator's nodes. The default is 127.0.0.1.
 * @param token Bearer token for the coordinator. It enables TLS.
 * @param caFile PEM file of the nodes' certificate authorities. It enables TLS.
 * @param certFile PEM file of the client certificate.
 * @param keyFile PEM file of the client certificate's key, in PKCS#8.
 * @param sslBundle Name of an SSL bundle, which replaces the three PEM files.
 */
@ConfigurationProperties("vow")
public record VowProperties(
    @DefaultValue("true") boolean enabled,
    @DefaultValue Map<String, String> resources,
    @DefaultValue List<String> exempt,
    @DefaultValue Map<String, String> schemas,
    @DefaultValue List<String> hosts,
    @DefaultValue List<String> sharedHosts,
    @DefaultValue List<String> separateHosts,
    @DefaultValue List<String> seataHosts,
    String trustedHeader,
    String callHeader,
    @DefaultValue List<String> allowUnused,
    @DefaultValue("true") boolean share,
    @DefaultValue List<String> unsharedPaths,
    String service,
    String instanceUrl,
    @DefaultValue Map<String, List<String>> steps,
    @DefaultValue("16MB") DataSize maxBody,
    @DefaultValue("10s") @DurationUnit(ChronoUnit.SECONDS) Duration timeout,
    @DefaultValue("5s") @DurationUnit(ChronoUnit.SECONDS) Duration coordinatorTimeout,
    @DefaultValue("30s") @DurationUnit(ChronoUnit.SECONDS) Duration outcomeTimeout,
    @DefaultValue("10s") @DurationUnit(ChronoUnit.SECONDS) Duration leaseTtl,
    boolean xaForLocal,
    boolean rejectRequiresNew,
    List<String> endpoints,
    String token,
    String caFile,
    String certFile,
    String keyFile,
    String sslBundle) {

  /**
   * A header of a request.
   *
   * @param name its name
   * @param value its value, which is a secret
   */
  public record Header(String name, String value) {
    /** {@return the header in the text of a property} */
    public static Header parse(String property, String text) {
      String[] parts = text.split(":", 2);

      // Spring Boot leaves a placeholder in place if its variable is missing, and anybody could guess that secret.
      if (parts.length != 2 || parts[0].isBlank() || parts[1].isBlank() || text.contains("${")) {
        throw Errors.BAD_OPTIONS.with(
            "invalid " + property, "write \"NAME: VALUE\", and set the variables that it uses");
      }
      return new Header(parts[0].strip(), parts[1].strip());
    }
  }

  /** Omits the secrets. */
  @Override
  public String toString() {
    return "VowProperties" + resources;
  }
}
