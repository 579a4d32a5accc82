package vow.spring;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.ProxyMethodInvocation;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.StaticMethodMatcherPointcutAdvisor;
import org.springframework.core.MethodClassKey;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.http.ResponseEntity;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import vow.TransactionOptions;
import vow.Vow;

/** Applies {@link VowTransactional}. It precedes the advice of {@code @Transactional}, which therefore joins. */
final class VowTransactionalAdvisor extends StaticMethodMatcherPointcutAdvisor {
  private static final boolean HAS_WEB = ClassUtils.isPresent(
      "org.springframework.http.ResponseEntity", VowTransactionalAdvisor.class.getClassLoader());

  private final Supplier<Vow> vow;
  private final EscapeGuard guard;
  private final Map<MethodClassKey, TransactionOptions> optionsByMethod = new ConcurrentHashMap<>();

  /** Carries a response with an error status through the rollback. */
  private static final class ErrorResponse extends RuntimeException {
    final Object response;

    ErrorResponse(Object response) {
      super(null, null, false, false);
      this.response = response;
    }
  }

  VowTransactionalAdvisor(Supplier<Vow> vow, EscapeGuard guard) {
    this.vow = vow;
    this.guard = guard;
    setAdvice((MethodInterceptor) this::invoke);
    setOrder(Ordered.LOWEST_PRECEDENCE - 10);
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
      return guard.deliberately(() -> vow.get().call(options, () -> proceed(invocation)));
    } catch (ErrorResponse error) {
      return error.response;
    }
  }

  private static Object proceed(MethodInvocation invocation) throws Exception {
    Object result = null;
    try {
      // Without a copy, a second attempt would skip the remaining advice.
      result = ((ProxyMethodInvocation) invocation).invocableClone().proceed();
    } catch (Throwable error) {
      ReflectionUtils.rethrowException(error);
    }

    if (HAS_WEB && result instanceof ResponseEntity<?> response && response.getStatusCode().isError()) {
      throw new ErrorResponse(response);
    }
    return result;
  }

  private static TransactionOptions readOptions(MethodInvocation invocation) {
    Method method = AopUtils.getMostSpecificMethod(invocation.getMethod(), AopUtils.getTargetClass(invocation.getThis()));
    VowTransactional annotation = find(method);
    String defaultName = method.getDeclaringClass().getSimpleName() + "." + method.getName();

    return TransactionOptions.named(annotation.value().isEmpty() ? defaultName : annotation.value())
        .withTimeout(annotation.timeout() == 0 ? null : Duration.ofSeconds(annotation.timeout()))
        .withAttempts(annotation.attempts())
        .withRegistered(annotation.registered())
        .withIsolation(VowTransactionManager.jdbcIsolation(annotation.isolation().value()));
  }
}
