package vow.spring;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.StaticMethodMatcherPointcutAdvisor;
import org.springframework.core.MethodClassKey;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.http.ProblemDetail;
import org.springframework.http.ResponseEntity;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import org.springframework.web.ErrorResponse;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;
import vow.TransactionOptions;
import vow.Vow;

/**
 * Applies {@link VowTransactional}. It precedes the advice of {@code @Transactional}, which therefore joins. It follows
 * that of a library for retries, so that each of that library's attempts has its own transaction.
 */
final class VowTransactionalAdvisor extends StaticMethodMatcherPointcutAdvisor {
  private static final boolean HAS_WEB = Stream.of("org.springframework.http.ResponseEntity", "jakarta.servlet.Servlet")
      .allMatch(name -> ClassUtils.isPresent(name, VowTransactionalAdvisor.class.getClassLoader()));

  private final Supplier<Vow> vow;
  private final EscapeGuard guard;
  private final Map<MethodClassKey, TransactionOptions> optionsByMethod = new ConcurrentHashMap<>();

  /** Carries a response with an error status through the rollback. */
  private static final class FailedResult extends RuntimeException {
    final Object response;

    FailedResult(Object response) {
      super(null, null, false, false);
      this.response = response;
    }
  }

  /** A class of its own, so that the web libraries may be absent. */
  private static final class Responses {
    static boolean isError(Object result) {
      return result instanceof ResponseEntity<?> response && response.getStatusCode().isError()
          || result instanceof ProblemDetail || result instanceof ErrorResponse;
    }

    static boolean hasErrorStatus() {
      return RequestContextHolder.getRequestAttributes() instanceof ServletRequestAttributes request
          && request.getResponse() != null && request.getResponse().getStatus() >= 400;
    }
  }

  VowTransactionalAdvisor(Supplier<Vow> vow, EscapeGuard guard, int transactionalOrder) {
    this.vow = vow;
    this.guard = guard;
    setAdvice((MethodInterceptor) this::invoke);

    // By default, Spring Retry has the same order, but is registered earlier.
    setOrder(Math.max(transactionalOrder, Ordered.HIGHEST_PRECEDENCE + 1) - 1);
  }

  /** Returns the annotation of a method or of its class, or null. */
  static VowTransactional find(Method method) {
    VowTransactional own = AnnotatedElementUtils.findMergedAnnotation(method, VowTransactional.class);
    boolean isOperation = Modifier.isPublic(method.getModifiers()) && !Modifier.isStatic(method.getModifiers())
        && !ReflectionUtils.isObjectMethod(method);
    return own != null || !isOperation
        ? own
        : AnnotatedElementUtils.findMergedAnnotation(method.getDeclaringClass(), VowTransactional.class);
  }

  @Override
  public boolean matches(Method method, Class<?> targetClass) {
    return find(AopUtils.getMostSpecificMethod(method, targetClass)) != null;
  }

  private Object invoke(MethodInvocation invocation) throws Exception {
    var key = new MethodClassKey(invocation.getMethod(), AopUtils.getTargetClass(invocation.getThis()));
    TransactionOptions options = optionsByMethod.computeIfAbsent(key, unused -> readOptions(invocation));

    try {
      return guard.deliberately(() -> vow.get().run(options, () -> proceed(invocation)));
    } catch (FailedResult error) {
      return error.response;
    }
  }

  private Object proceed(MethodInvocation invocation) throws Exception {
    boolean hadErrorStatus = HAS_WEB && Responses.hasErrorStatus();
    Object result = null;
    try {
      // Without a copy, a second attempt would skip the remaining advice.
      result = ((ProxyMethodInvocation) invocation).invocableClone().proceed();
    } catch (Throwable error) {
      ReflectionUtils.rethrowException(error);
    }

    if (isFailure(result) || HAS_WEB && !hadErrorStatus && Responses.hasErrorStatus()) {
      throw new FailedResult(result);
    }
    return result;
  }

  private static boolean isFailure(Object result) {
    if (result instanceof CompletableFuture<?> future && future.isDone()) {
      return future.isCompletedExceptionally() || isFailure(future.join());
    }
    return HAS_WEB && Responses.isError(result);
  }

  private static TransactionOptions readOptions(MethodInvocation invocation) {
    Method method =
        AopUtils.getMostSpecificMethod(invocation.getMethod(), AopUtils.getTargetClass(invocation.getThis()));
    VowTransactional annotation = find(method);
    String defaultName = method.getDeclaringClass().getSimpleName() + "." + method.getName();

    return TransactionOptions.named(annotation.value().isEmpty() ? defaultName : annotation.value())
        .withTimeout(annotation.timeout() == 0 ? null : Duration.ofSeconds(annotation.timeout()))
        .withMaxAttempts(annotation.maxAttempts())
        .withCalls(annotation.calls())
        .withRegistered(annotation.registered())
        .withIsolation(VowTransactionManager.jdbcIsolation(annotation.isolation().value()));
  }
}
