package vow.spring.web;

import feign.Capability;
import feign.Client;
import feign.InvocationHandlerFactory;
import feign.InvocationHandlerFactory.MethodHandler;
import feign.Request;
import feign.Response;
import feign.Target;
import feign.Util;
import feign.codec.Decoder;
import java.io.IOException;
import java.lang.invoke.MethodHandles;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import vow.Call;
import vow.Transaction;
import vow.Vow;
import vow.internal.Errors;

/**
 * Makes the requests of a Feign client a part of the caller's transaction. Spring Cloud OpenFeign finds this bean; add
 * it to any other builder yourself:
 *
 * <pre>{@code
 * Payments payments = Feign.builder().addCapability(vowFeignCapability).target(Payments.class, "http://payments:8080");
 * }</pre>
 *
 * <p>A circuit breaker may send a request from another thread, or not at all. If it returns a fallback instead, the
 * caller would commit without the service's work. So a method that returns must have the service's own response.
 */
public final class VowFeignCapability implements Capability {
  private final Vow vow;
  private final VowInterceptor interceptor;
  /** Set on the thread that sends the request. */
  private final ThreadLocal<Invocation> invocations = new ThreadLocal<>();
  /** The target of the thread's latest client whose builder has used the factory from this capability. */
  private final ThreadLocal<Target<?>> latestGuarded = new ThreadLocal<>();

  /** One call of a client's method in a transaction. */
  private static final class Invocation {
    final Transaction transaction;
    /** True once the service's own response, or its expected error, is the result. */
    volatile boolean hasResult;
    /** True if the service has responded, and the decoder has not failed. */
    volatile boolean hasResponse;

    Invocation(Transaction transaction) {
      this.transaction = transaction;
    }
  }

  /** Code that may throw anything, as the method of a proxy does. */
  interface Body {
    Object run() throws Throwable;
  }

  VowFeignCapability(Vow vow, VowInterceptor interceptor) {
    this.vow = vow;
    this.interceptor = interceptor;
  }

  @Override
  public InvocationHandlerFactory enrich(InvocationHandlerFactory factory) {
    return (target, handlers) -> {
      InvocationHandler plain = factory.create(target, handlers);
      latestGuarded.set(target);

      return (proxy, method, arguments) -> {
        if (method.getDeclaringClass() == Object.class) {
          return method.getName().equals("equals") ? proxy == arguments[0] : plain.invoke(proxy, method, arguments);
        }

        Transaction transaction = transactionOf(uriOf(target));
        if (transaction == null) {
          return plain.invoke(proxy, method, arguments);
        }

        var invocation = new Invocation(transaction);
        Map<Method, MethodHandler> carrying = new HashMap<>(handlers);
        carrying.put(method, values -> {
          Object result = within(invocation, () -> handlers.get(method).invoke(values));
          invocation.hasResult = true;
          return result;
        });
        Object result = factory.create(target, carrying).invoke(proxy, method, arguments);

        transaction.afterCalls();
        if (!invocation.hasResult) {
          reportFallback(transaction, target, method);
        }
        return result;
      };
    };
  }

  @Override
  public Client enrich(Client client) {
    return (request, options) -> {
      URI uri = URI.create(request.url());
      Call call = VowInterceptor.begin(transactionOf(uri), uri);
      if (call == null) {
        return client.execute(request, options);
      }

      Response response = null;
      try {
        response = client.execute(withHeaders(request, call.headers()), options);
        return complete(call, response);
      } catch (IOException | RuntimeException error) {
        Util.ensureClosed(response);
        throw call.fail(error);
      }
    };
  }

  @Override
  public Decoder enrich(Decoder decoder) {
    return (response, type) -> {
      try {
        return decoder.decode(response, type);
      } catch (IOException | RuntimeException error) {
        if (invocations.get() != null) {
          invocations.get().hasResponse = false;
        }
        throw error;
      }
    };
  }

  /**
   * Creates a client, and guards it from the outside if its builder has dropped the factory from this capability.
   * Sentinel's builder does that. Such a client must send its requests from the caller's thread.
   */
  Object createGuarded(Target<?> target, Body creation) throws Throwable {
    Object client = creation.run();
    boolean isGuarded = latestGuarded.get() == target;
    latestGuarded.remove();
    if (isGuarded) {
      return client;
    }

    return Proxy.newProxyInstance(target.type().getClassLoader(), new Class<?>[] {target.type()},
        (proxy, method, arguments) -> invokeGuarded(target, client, proxy, method, arguments));
  }

  private Object invokeGuarded(Target<?> target, Object client, Object proxy, Method method, Object[] arguments)
      throws Throwable {
    Class<?> owner = method.getDeclaringClass();
    if (owner == Object.class) {
      return method.getName().equals("equals") ? proxy == arguments[0] : forward(client, method, arguments);
    }
    if (method.isDefault()) { // It runs on the proxy, so that each of its calls is guarded.
      return MethodHandles.privateLookupIn(owner, MethodHandles.lookup())
          .unreflectSpecial(method, owner)
          .asFixedArity()
          .bindTo(proxy)
          .invokeWithArguments(arguments);
    }

    Transaction transaction = transactionOf(uriOf(target));
    if (transaction == null) {
      return forward(client, method, arguments);
    }

    var invocation = new Invocation(transaction);
    Object result = within(invocation, () -> forward(client, method, arguments));
    if (!invocation.hasResult && !invocation.hasResponse) {
      reportFallback(transaction, target, method);
    }
    return result;
  }

  private static Object forward(Object client, Method method, Object[] arguments) throws Throwable {
    try {
      method.trySetAccessible(); // The interface need not be public.
      return method.invoke(client, arguments);
    } catch (InvocationTargetException error) {
      throw error.getCause();
    }
  }

  private static void reportFallback(Transaction transaction, Target<?> target, Method method) {
    if (transaction.includes(uriOf(target))) {
      transaction.fail(Errors.CALL_REPLACED.with(target.type().getSimpleName() + "." + method.getName()));
    }
  }

  private Transaction transactionOf(URI uri) {
    Invocation outer = invocations.get();
    return vow.current().isEmpty() && outer != null ? outer.transaction : interceptor.transactionOf(uri);
  }

  private Object within(Invocation invocation, Body body) throws Throwable {
    Invocation outer = invocations.get();
    invocations.set(invocation);
    try {
      return body.run();
    } finally {
      invocations.set(outer);
    }
  }

  private Response complete(Call call, Response response) throws IOException {
    boolean isProblem =
        VowInterceptor.isProblem(response.status(), header(response, "Content-Type")) && response.body() != null;
    byte[] problem = isProblem ? Util.toByteArray(response.body().asInputStream()) : null;
    call.complete(response.status(), name -> header(response, name), problem);

    // The call has decided whether this status prevents the commit, so a fallback may handle it.
    Invocation invocation = invocations.get();
    if (invocation != null) {
      invocation.hasResult |= response.status() >= 400 || header(response, Call.FAILED_HEADER) != null;
      invocation.hasResponse = true;
    }
    return isProblem ? response.toBuilder().body(problem).build() : response;
  }

  private static URI uriOf(Target<?> target) {
    return URI.create(target instanceof Target.EmptyTarget ? "" : target.url().replaceAll("[{}]", ""));
  }

  private static Request withHeaders(Request request, Map<String, String> added) {
    Map<String, Collection<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    headers.putAll(request.headers());
    headers.remove(Call.XID_HEADER);
    added.forEach((name, value) -> headers.put(name, List.of(value)));
    return Request.create(
        request.httpMethod(), request.url(), headers, request.body(), request.charset(), request.requestTemplate());
  }

  private static String header(Response response, String name) {
    return VowInterceptor.joined(response.headers().get(name));
  }
}
