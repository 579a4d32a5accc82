package vow.spring;

import static org.springframework.transaction.TransactionDefinition.PROPAGATION_MANDATORY;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_SUPPORTS;

import java.lang.invoke.MethodType;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.net.URI;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.util.ReflectionUtils;
import vow.SagaRun;
import vow.Transaction;
import vow.Vow;
import vow.Work;
import vow.internal.Errors;

/**
 * Rejects work that has lost its transaction, and would commit alone: in a task that a transaction has submitted, and
 * in a method with {@link VowTransactional} that was not called through its proxy.
 *
 * @hidden
 */
public final class EscapeGuard implements BeanPostProcessor {
  private static final StackWalker STACK = StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE);
  private static final String KOTLIN_CONTINUATION = "kotlin.coroutines.Continuation";
  private static final int UNREACHABLE_BY_PROXY = Modifier.PRIVATE | Modifier.STATIC | Modifier.FINAL;
  private static final Set<Integer> JOINING = Set.of(PROPAGATION_REQUIRED, PROPAGATION_SUPPORTS, PROPAGATION_MANDATORY);

  private record Signature(String name, MethodType type) {}

  /** The application has chosen the thread's scope, or else {@code origin} has submitted its task. */
  private record Scope(Transaction origin) {}

  private final Map<Class<?>, Set<Signature>> transactionalMethods = new ConcurrentHashMap<>();
  private final ThreadLocal<Scope> scope = new ThreadLocal<>();

  EscapeGuard() {}

  /** Throws if the thread, which has no transaction, should have one to use the subject. */
  public void check(String subject) {
    Scope current = scope.get();
    if (current != null && current.origin() != null) {
      throw current.origin().fail(Errors.OTHER_THREAD.with(subject, current.origin().name()));
    }

    if (current == null && !transactionalMethods.isEmpty()) {
      STACK.walk(frames -> frames.filter(this::isTransactional).findFirst()).ifPresent(frame -> {
        throw Errors.SELF_INVOCATION.with(frame.getClassName() + "." + frame.getMethodName());
      });
    }
  }

  /**
   * {@return the transaction that a call to this address belongs to, or null} A task's calls to participants join the
   * transaction that has submitted it, because calls, unlike connections, do not belong to a thread.
   */
  public Transaction transactionOfCall(Vow vow, URI uri) {
    Transaction own = vow.current().orElse(null);
    if (own != null || !vow.isParticipant(uri)) {
      return own;
    }

    Scope current = scope.get();
    if (current != null && current.origin() != null) {
      return current.origin();
    }

    SagaRun.rejectInFunction("call " + uri.getHost());
    check("the service " + uri.getHost());
    return null;
  }

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    if (AnnotationUtils.isCandidateClass(bean.getClass(), VowTransactional.class)) {
      ReflectionUtils.doWithMethods(bean.getClass(), this::register,
          ReflectionUtils.USER_DECLARED_METHODS.and(method -> VowTransactionalAdvisor.find(method) != null));
    }
    return bean;
  }

  /** Runs work whose transaction, or lack of one, the application has chosen. */
  <T, E extends Exception> T deliberately(Work<T, E> work) throws E {
    return within(new Scope(null), work);
  }

  /** Returns a task in which work outside a transaction fails. {@code origin} is the submitter's, or null. */
  Runnable decorate(Runnable task, Transaction origin) {
    Scope current = scope.get();
    Scope inherited = origin != null && !origin.isLocal() ? new Scope(origin) : current;
    if (inherited == null || inherited.origin() == null) {
      return task;
    }

    return () -> within(inherited, () -> {
      task.run();
      return null;
    });
  }

  private <T, E extends Exception> T within(Scope inner, Work<T, E> work) throws E {
    Scope outer = scope.get();
    scope.set(inner);
    try {
      return work.call();
    } finally {
      scope.set(outer);
    }
  }

  private void register(Method method) {
    if ((method.getModifiers() & UNREACHABLE_BY_PROXY) != 0) {
      throw Errors.BAD_OPTIONS.with(
          "@VowTransactional has no effect on " + method, "make the method public, and neither static nor final");
    }

    // A coroutine continues on another thread, after the method has returned.
    if (Stream.of(method.getParameterTypes()).anyMatch(type -> type.getName().equals(KOTLIN_CONTINUATION))) {
      throw Errors.BAD_OPTIONS.with("@VowTransactional cannot cover the suspending function " + method,
          "remove `suspend`, and call the function in withContext(Dispatchers.IO)");
    }

    // That advice runs inside Vow's, so it would leave the transaction.
    TransactionAttribute inner = new AnnotationTransactionAttributeSource(false).getTransactionAttribute(method, null);
    if (inner != null && !JOINING.contains(inner.getPropagationBehavior())) {
      throw Errors.BAD_OPTIONS.with("the propagation of @Transactional bypasses @VowTransactional on " + method,
          "remove it; for an independent transaction, call the method in Vow.withoutTransaction()");
    }

    var signature =
        new Signature(method.getName(), MethodType.methodType(method.getReturnType(), method.getParameterTypes()));
    transactionalMethods.computeIfAbsent(method.getDeclaringClass(), type -> ConcurrentHashMap.newKeySet())
        .add(signature);
  }

  private boolean isTransactional(StackWalker.StackFrame frame) {
    Set<Signature> methods = transactionalMethods.get(frame.getDeclaringClass());
    return methods != null && methods.contains(new Signature(frame.getMethodName(), frame.getMethodType()));
  }
}
