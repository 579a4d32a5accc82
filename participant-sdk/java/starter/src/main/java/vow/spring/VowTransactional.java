package vow.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.springframework.transaction.annotation.Isolation;
import vow.CallMode;

/**
 * Runs a method in a transaction across databases and services.
 *
 * <p>Any exception rolls the transaction back, even a checked one. So does an HTTP response with an error status.
 * If the thread already has a transaction, the method joins it. On a class, the annotation applies to its public
 * methods.
 *
 * <pre>{@code
 * @VowTransactional(timeout = 30)
 * public void placeOrder() {
 *   jdbc.update("INSERT INTO orders (item) VALUES ('lamp')");
 *   restClient.post().uri("http://payments:8080/charges").retrieve().toBodilessEntity();
 * }
 * }</pre>
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.METHOD, ElementType.TYPE})
public @interface VowTransactional {
  /** {@return the name in errors, traces and the console; by default that of the class and the method} */
  String value() default "";

  /** {@return the time limit of each attempt in seconds, or 0 for the property vow.timeout} */
  int timeout() default 0;

  /**
   * {@return the greatest number of attempts after transient failures} With several, the method must be safe to repeat:
   * a rollback restores no objects, so load and create entities inside it.
   */
  int maxAttempts() default 1;

  /** {@return the effect of a call that uses a database which the transaction has already written} */
  CallMode calls() default CallMode.SINGLE;

  /** {@return whether services with Seata's client may join} */
  boolean registered() default false;

  /** {@return the isolation level of this service's branches; on MySQL, the default is READ COMMITTED} */
  Isolation isolation() default Isolation.DEFAULT;
}
