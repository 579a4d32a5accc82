package vow.spring.web;

import feign.Capability;
import feign.Client;
import feign.InvocationHandlerFactory;
import feign.InvocationHandlerFactory.MethodHandler;
import feign.Request;
import feign.Response;
import feign.Target;
import feign.Util;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.net.URI;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import vow.Call;
import vow.Transaction;
import vow.Vow;
import vow.VowException;
import vow.internal.Errors;

/**
 * Makes the requests of a Feign client a part of the caller's transaction. Spring Cloud OpenFeign finds this bean; add
 * it to a {@code Feign.Builder} yourself. A circuit breaker may send a request from another thread, or not at all.
 */
public final class VowFeignCapability implements Capability {
  private final Vow vow;
  private final VowInterceptor interceptor;
  /** Set on the thread that sends the request. */
  private final ThreadLocal<Invocation> invocations = new ThreadLocal<>();

  /** One call of a client's method in a transaction. */
  private static final class Invocation {
    final Transaction transaction;
    /** True once the service's own response, or its expected error, is the result. */
    volatile boolean hasResult;

    Invocation(Transaction transaction) {
      this.transaction = transaction;
    }
  }

  VowFeignCapability(Vow vow, VowInterceptor interceptor) {
    this.vow = vow;
    this.interceptor = interceptor;
  }

  @Override
  public InvocationHandlerFactory enrich(InvocationHandlerFactory factory) {
    return (target, handlers) -> {
      InvocationHandler plain = factory.create(target, handlers);
      return (proxy, method, arguments) -> {
        if (method.getDeclaringClass() == Object.class) {
          return method.getName().equals("equals") ? proxy == arguments[0] : plain.invoke(proxy, method, arguments);
        }

        Transaction transaction = currentTransaction();
        if (transaction == null) {
          interceptor.begin(null, uriOf(target));
          return plain.invoke(proxy, method, arguments);
        }

        var invocation = new Invocation(transaction);
        Map<Method, MethodHandler> carrying = new HashMap<>(handlers);
        carrying.put(method, values -> invoke(invocation, handlers.get(method), values));
        Object result = factory.create(target, carrying).invoke(proxy, method, arguments);

        if (!invocation.hasResult && transaction.includes(uriOf(target))) {
          transaction.fail(Errors.CALL_REPLACED.with(target.type().getSimpleName() + "." + method.getName()));
        }
        return result;
      };
    };
  }

  @Override
  public Client enrich(Client client) {
    return (request, options) -> {
      Call call = interceptor.begin(currentTransaction(), URI.create(request.url()));
      if (call == null) {
        return client.execute(request, options);
      }

      Response response = null;
      try {
        response = client.execute(withHeaders(request, call.headers()), options);
        return complete(call, response);
      } catch (IOException | RuntimeException error) {
        Util.ensureClosed(response);
        throw error instanceof VowException own ? own : call.fail(error);
      }
    };
  }

  private Transaction currentTransaction() {
    return vow.current().orElse(invocations.get() == null ? null : invocations.get().transaction);
  }

  private Object invoke(Invocation invocation, MethodHandler handler, Object[] arguments) throws Throwable {
    Invocation outer = invocations.get();
    invocations.set(invocation);
    try {
      Object result = handler.invoke(arguments);
      invocation.hasResult = true;
      return result;
    } finally {
      invocations.set(outer);
    }
  }

  private Response complete(Call call, Response response) throws IOException {
    boolean isProblem =
        VowInterceptor.isProblem(response.status(), header(response, "Content-Type")) && response.body() != null;
    byte[] problem = isProblem ? Util.toByteArray(response.body().asInputStream()) : null;
    call.complete(response.status(), header(response, Call.BRANCHES_HEADER), problem);

    // The call has decided whether this status prevents the commit, so a fallback may handle it.
    if (response.status() >= 400 && invocations.get() != null) {
      invocations.get().hasResult = true;
    }
    return isProblem ? response.toBuilder().body(problem).build() : response;
  }

  private static URI uriOf(Target<?> target) {
    return URI.create(target instanceof Target.EmptyTarget ? "" : target.url().replaceAll("[{}]", ""));
  }

  private static Request withHeaders(Request request, Map<String, String> added) {
    Map<String, Collection<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    headers.putAll(request.headers());
    added.forEach((name, value) -> headers.put(name, List.of(value)));
    return Request.create(
        request.httpMethod(), request.url(), headers, request.body(), request.charset(), request.requestTemplate());
  }

  private static String header(Response response, String name) {
    return response.headers().getOrDefault(name, List.of()).stream().findFirst().orElse(null);
  }
}
