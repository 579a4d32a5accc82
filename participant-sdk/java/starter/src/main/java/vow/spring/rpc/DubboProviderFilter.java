package vow.spring.rpc;

import java.util.Base64;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.function.Predicate;
import org.apache.dubbo.common.extension.Activate;
import org.apache.dubbo.rpc.AppResponse;
import org.apache.dubbo.rpc.AsyncRpcResult;
import org.apache.dubbo.rpc.Filter;
import org.apache.dubbo.rpc.Invocation;
import org.apache.dubbo.rpc.Invoker;
import org.apache.dubbo.rpc.Result;
import org.apache.dubbo.rpc.RpcContext;
import org.springframework.util.ReflectionUtils;
import vow.Call;
import vow.internal.Json;

/**
 * Runs a request of Dubbo in its caller's transaction.
 *
 * @hidden
 */
@Activate(group = "provider", order = 100)
public final class DubboProviderFilter implements Filter {
  private RpcBeans beans; // null if Vow is disabled

  public void setVowRpcBeans(RpcBeans value) {
    beans = value;
  }

  @Override
  public Result invoke(Invoker<?> invoker, Invocation invocation) {
    if (beans == null) {
      return invoker.invoke(invocation);
    }

    var exchange = new DubboExchange(invoker, invocation, takeAttachments(invocation));
    if (!exchange.hasTransaction()) {
      return invoker.invoke(invocation);
    }

    try {
      beans.vow().serve(exchange);
    } catch (Exception error) {
      ReflectionUtils.rethrowRuntimeException(error);
    }

    Result response = exchange.response();
    boolean isTriple = "tri".equals(invoker.getUrl().getProtocol());
    return isTriple && response.hasException() ? reportedLater(response, invocation) : response;
  }

  /** Triple drops the attachments of a failure that is known immediately, but sends those of one that it awaits. */
  private static Result reportedLater(Result failure, Invocation invocation) {
    return new AsyncRpcResult(failure.thenApply(AppResponse.class::cast), invocation) {
      @Override
      public boolean hasException() {
        return false;
      }
    };
  }

  /** Removes the SDK's attachments, which Dubbo would pass on with every call that the handler makes. */
  private Map<String, String> takeAttachments(Invocation invocation) {
    String secret = beans.trustedHeader() == null ? "" : beans.trustedHeader().name();
    Predicate<String> isOwn = name -> name.regionMatches(true, 0, "vow-", 0, 4)
        || name.equalsIgnoreCase(Call.XID_HEADER) || name.equalsIgnoreCase(secret);

    Map<String, String> taken = new HashMap<>();
    invocation.getObjectAttachments().forEach((name, value) -> {
      if (isOwn.test(name)) {
        taken.put(name.toLowerCase(Locale.ROOT), String.valueOf(value));
      }
    });

    // The application's own checks may need the secret of a request without a transaction.
    if (taken.containsKey("vow-context") || taken.containsKey("tx_xid")) {
      RpcContext.getServerAttachment().getObjectAttachments().keySet().removeIf(isOwn);
    }
    return taken;
  }

  private final class DubboExchange extends RpcExchange {
    private final Invoker<?> invoker;
    private final Invocation invocation;
    private Result result;

    DubboExchange(Invoker<?> invoker, Invocation invocation, Map<String, String> attachments) {
      super(invoker.getInterface().getSimpleName() + "." + invocation.getMethodName(), attachments::get,
          beans.trustedHeader());
      this.invoker = invoker;
      this.invocation = invocation;
    }

    @Override
    public int handle() {
      result = invoker.invoke(invocation);

      // Dubbo would copy the attachments of the handler's last call over those of this response.
      RpcContext.getClientResponseContext().getObjectAttachments().keySet().removeIf(name -> name.startsWith("vow-"));

      if (result instanceof AsyncRpcResult pending && !pending.getResponseFuture().isDone()) {
        throw rejectAsynchronous(beans.vow(), name());
      }
      return result.hasException() ? DubboConsumerFilter.EXCEPTION_STATUS : 200;
    }

    @Override
    public Throwable handledException() {
      return result.getException();
    }

    Result response() {
      if (problem == null) {
        results.forEach(result::setAttachment);
        return result;
      }

      // A caller without this SDK sees only the exception, whose class it must have.
      String message = problem.path("code").asText() + ": " + problem.path("detail").asText();
      Result failure = AsyncRpcResult.newDefaultAsyncResult(new IllegalStateException(message), invocation);
      failure.setAttachment(DubboConsumerFilter.PROBLEM, Base64.getEncoder().encodeToString(Json.format(problem)));
      return failure;
    }
  }
}
