package vow.spring.rpc;

import java.net.URI;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import org.apache.dubbo.common.extension.Activate;
import org.apache.dubbo.rpc.AppResponse;
import org.apache.dubbo.rpc.AsyncRpcResult;
import org.apache.dubbo.rpc.Invocation;
import org.apache.dubbo.rpc.Invoker;
import org.apache.dubbo.rpc.Result;
import org.apache.dubbo.rpc.RpcContext;
import org.apache.dubbo.rpc.cluster.filter.ClusterFilter;
import vow.Call;
import vow.Transaction;
import vow.VowException;
import vow.internal.Json;

/**
 * Makes a call with Dubbo a part of the transaction. The name of its interface takes the place of the host.
 *
 * <p>It surrounds the cluster, so it also sees a failure that a fault tolerance policy replaces with an empty result.
 *
 * @hidden
 */
@Activate(group = "consumer")
public final class DubboConsumerFilter implements ClusterFilter {
  /** Dubbo has no statuses. This one stands for an exception of the provider's own, which a caller may expect. */
  static final int EXCEPTION_STATUS = 422;
  /** The attachment with the error of the provider's SDK. It is in Base64, because a header of Triple is ASCII. */
  static final String PROBLEM = "vow-problem";

  private RpcBeans beans; // null if Vow is disabled

  public void setVowRpcBeans(RpcBeans value) {
    beans = value;
  }

  @Override
  public Result invoke(Invoker<?> invoker, Invocation invocation) {
    String service = invoker.getUrl().getServiceInterface();

    // A call inside the process stays on this thread, and so in its transaction.
    boolean isInternal = "injvm".equals(invoker.getUrl().getProtocol()) || service.startsWith("org.apache.dubbo.metadata.");
    if (beans == null || isInternal) {
      return invoker.invoke(invocation);
    }

    URI uri = URI.create("dubbo://" + service.replace('$', '.') + "/" + invocation.getMethodName());
    Transaction transaction = beans.guard().transactionOfCall(beans.vow(), uri);
    Call call = transaction == null ? null : transaction.call(uri);
    if (call == null) {
      return invoker.invoke(invocation);
    }

    // By default, Dubbo repeats a request twice. The copies would wait for the locks of the first.
    invocation.getObjectAttachments().remove(Call.XID_HEADER);
    call.headers().forEach((name, value) -> invocation.setAttachment(name, value));
    RpcContext.getClientAttachment().setObjectAttachment("retries", 0);

    try {
      Result result = invoker.invoke(invocation);
      CompletableFuture<AppResponse> response = result instanceof AsyncRpcResult pending
          ? pending.getResponseFuture()
          : CompletableFuture.completedFuture((AppResponse) result);
      return new AsyncRpcResult(response.handle((value, error) -> complete(call, value, error)), invocation);
    } catch (RuntimeException error) {
      call.fail(error);
      throw error;
    }
  }

  private static AppResponse complete(Call call, AppResponse response, Throwable error) {
    if (error != null) {
      call.fail(new ExecutionException(error));
      throw error instanceof CompletionException wrapped ? wrapped : new CompletionException(error);
    }

    String encoded = response.getAttachment(PROBLEM);
    byte[] problem = encoded == null ? null : Base64.getDecoder().decode(encoded);
    int status = response.hasException() ? EXCEPTION_STATUS : 200;
    if (problem != null) {
      status = Json.parse(problem).path("status").asInt();
    }

    try {
      call.complete(status, response::getAttachment, problem);
    } catch (VowException failure) {
      response.setValue(null);
      response.setException(failure);
    }
    return response;
  }
}
