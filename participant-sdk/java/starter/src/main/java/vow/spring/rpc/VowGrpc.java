package vow.spring.rpc;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.node.ObjectNode;
import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.ForwardingClientCall;
import io.grpc.ForwardingClientCallListener;
import io.grpc.ForwardingServerCall;
import io.grpc.ForwardingServerCallListener;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.ServerCall;
import io.grpc.ServerCallHandler;
import io.grpc.ServerInterceptor;
import io.grpc.Status;
import java.net.URI;
import java.util.Objects;
import org.springframework.util.ReflectionUtils;
import vow.Call;
import vow.Transaction;
import vow.Vow;
import vow.VowException;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;
import vow.spring.EscapeGuard;
import vow.spring.VowProperties;

/**
 * The interceptors with which unary methods of gRPC take part in transactions. The starter provides this bean.
 *
 * <pre>{@code
 * io.grpc.ServerBuilder.forPort(9090).intercept(vowGrpc.serverInterceptor());
 * io.grpc.ManagedChannelBuilder.forTarget("payments:9090").intercept(vowGrpc.clientInterceptor());
 * }</pre>
 */
public final class VowGrpc {
  private static final Metadata.Key<String> RETRYABLE = key("vow-retryable");
  private static final Metadata.Key<String> CODE = key("vow-code");
  private static final Metadata.Key<byte[]> REMEDY = Metadata.Key.of("vow-remedy-bin", Metadata.BINARY_BYTE_MARSHALLER);
  /** The limit of the trailers is 8 KiB. */
  private static final int MAX_TEXT_BYTES = 1500;

  private final Vow vow;
  private final EscapeGuard guard;
  private final VowProperties.Header trustedHeader;

  VowGrpc(Vow vow, EscapeGuard guard, VowProperties.Header trustedHeader) {
    this.vow = vow;
    this.guard = guard;
    this.trustedHeader = trustedHeader;
  }

  /** {@return the status of HTTP that stands for a code, as in {@link Transaction#expecting}} */
  public static int statusOf(Status.Code code) {
    return switch (code) {
      case OK -> 200;
      case INVALID_ARGUMENT, FAILED_PRECONDITION, OUT_OF_RANGE -> 400;
      case UNAUTHENTICATED -> 401;
      case PERMISSION_DENIED -> 403;
      case NOT_FOUND -> 404;
      case ALREADY_EXISTS, ABORTED -> 409;
      case RESOURCE_EXHAUSTED -> 429;
      case UNAVAILABLE -> 503;
      case DEADLINE_EXCEEDED -> 504;
      default -> 500;
    };
  }

  /**
   * {@return the interceptor that runs a request in its caller's transaction} The handler must respond before it
   * returns.
   */
  public ServerInterceptor serverInterceptor() {
    return new ServerInterceptor() {
      @Override
      public <I, O> ServerCall.Listener<I> interceptCall(
          ServerCall<I, O> call, Metadata headers, ServerCallHandler<I, O> next) {
        var exchange = new GrpcExchange<>(call, headers);
        return exchange.hasTransaction() ? exchange.start(headers, next) : next.startCall(call, headers);
      }
    };
  }

  /** {@return the interceptor that makes a request a part of the transaction} The target must be in {@code vow.hosts}. */
  public ClientInterceptor clientInterceptor() {
    return new ClientInterceptor() {
      @Override
      public <I, O> ClientCall<I, O> interceptCall(MethodDescriptor<I, O> method, CallOptions options, Channel next) {
        URI uri = URI.create("grpc://" + next.authority() + "/" + method.getFullMethodName());
        Transaction transaction = guard.transactionOfCall(vow, uri);
        if (transaction == null || !transaction.includes(uri)) {
          return next.newCall(method, options);
        }
        if (method.getType() != MethodDescriptor.MethodType.UNARY) {
          throw transaction.fail(notUnary(method));
        }
        return new OutgoingCall<>(next.newCall(method, options), transaction.call(uri));
      }
    };
  }

  private static VowException notUnary(MethodDescriptor<?, ?> method) {
    return Errors.BAD_OPTIONS.with("cannot use the streaming method " + method.getFullMethodName() + " in a transaction",
        "use a unary method, or call it with Vow.withoutTransaction()");
  }

  private static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  private static String joined(Metadata metadata, String name) {
    Iterable<String> values = metadata.getAll(key(name));
    return values == null ? null : String.join(",", values);
  }

  private static final class OutgoingCall<I, O> extends ForwardingClientCall.SimpleForwardingClientCall<I, O> {
    private final Call call;

    OutgoingCall(ClientCall<I, O> plain, Call call) {
      super(plain);
      this.call = call;
    }

    @Override
    public void start(Listener<O> listener, Metadata headers) {
      headers.discardAll(key(Call.XID_HEADER));
      call.headers().forEach((name, value) -> {
        headers.discardAll(key(name));
        headers.put(key(name), value);
      });

      super.start(new ForwardingClientCallListener.SimpleForwardingClientCallListener<>(listener) {
        @Override
        public void onClose(Status status, Metadata trailers) {
          super.onClose(complete(status, trailers), trailers);
        }
      }, headers);
    }

    /** Returns the status for the application. */
    private Status complete(Status status, Metadata trailers) {
      int httpStatus = statusOf(status.getCode());
      if (httpStatus > 500 && !trailers.containsKey(RETRYABLE)) { // The service has not responded.
        return status.withCause(call.fail(status.asException()));
      }

      ObjectNode problem = Json.object()
          .put("detail", Objects.requireNonNullElse(status.getDescription(), status.getCode().name()))
          .put("code", Objects.requireNonNullElse(trailers.get(CODE), ""))
          .put("remedy", new String(Objects.requireNonNullElse(trailers.get(REMEDY), new byte[0]), UTF_8))
          .put("retryable", trailers.containsKey(RETRYABLE) ? "true".equals(trailers.get(RETRYABLE)) : httpStatus == 429);
      try {
        call.complete(httpStatus, name -> joined(trailers, name), Json.format(problem));
        return status;
      } catch (VowException error) {
        return (status.isOk() ? Status.FAILED_PRECONDITION : status).withDescription(error.getMessage()).withCause(error);
      }
    }
  }

  /** The response of a handler, which must not leave before the vote. */
  private static final class BufferedCall<I, O> extends ForwardingServerCall.SimpleForwardingServerCall<I, O> {
    volatile Metadata headers = new Metadata();
    volatile O message;
    volatile Metadata trailers = new Metadata();
    volatile Status status; // null until the handler has responded

    BufferedCall(ServerCall<I, O> call) {
      super(call);
    }

    @Override
    public void sendHeaders(Metadata value) {
      headers = value;
    }

    @Override
    public void sendMessage(O value) {
      message = value;
    }

    @Override
    public void close(Status result, Metadata value) {
      trailers = value;
      status = result;
    }
  }

  private final class GrpcExchange<I, O> extends RpcExchange {
    private final ServerCall<I, O> call;
    private final BufferedCall<I, O> response;
    private ServerCall.Listener<I> handler;

    GrpcExchange(ServerCall<I, O> call, Metadata headers) {
      super(call.getMethodDescriptor().getFullMethodName(), name -> joined(headers, name), trustedHeader);
      this.call = call;
      this.response = new BufferedCall<>(call);
    }

    ServerCall.Listener<I> start(Metadata headers, ServerCallHandler<I, O> next) {
      if (call.getMethodDescriptor().getType() != MethodDescriptor.MethodType.UNARY) {
        call.close(Status.UNIMPLEMENTED.withDescription(notUnary(call.getMethodDescriptor()).getMessage()), new Metadata());
        return new ServerCall.Listener<>() {};
      }

      // An inner interceptor may reject the request, and then never asks for its message.
      handler = next.startCall(response, headers);
      if (response.status != null) {
        call.close(response.status, response.trailers);
        return new ServerCall.Listener<>() {};
      }

      return new ForwardingServerCallListener.SimpleForwardingServerCallListener<>(handler) {
        @Override
        public void onHalfClose() {
          serve();
        }
      };
    }

    @Override
    public int handle() {
      handler.onHalfClose();
      if (response.status == null) {
        throw rejectAsynchronous(vow, name());
      }
      return statusOf(response.status.getCode());
    }

    private void serve() {
      try {
        vow.serve(this);
      } catch (Exception error) {
        ReflectionUtils.rethrowRuntimeException(error);
      }

      if (problem != null) {
        sendProblem();
        return;
      }

      Metadata trailers = response.trailers;
      results.forEach((name, value) -> trailers.put(key(name), value));
      if (response.status.isOk()) {
        call.sendHeaders(response.headers);
        call.sendMessage(response.message);
      } else if (statusOf(response.status.getCode()) == 409) { // Other SDKs would take ABORTED for a transient error.
        trailers.put(RETRYABLE, "false");
      }
      call.close(response.status, trailers);
    }

    private void sendProblem() {
      var trailers = new Metadata();
      trailers.put(RETRYABLE, problem.path("retryable").asText());
      trailers.put(CODE, problem.path("code").asText());
      trailers.put(REMEDY, Names.truncate(problem.path("remedy").asText(), MAX_TEXT_BYTES).getBytes(UTF_8));

      Status status = switch (problem.path("status").asInt()) {
        case 400 -> Status.INVALID_ARGUMENT;
        case 403 -> Status.PERMISSION_DENIED;
        case 409 -> Status.ABORTED;
        case 503 -> Status.UNAVAILABLE;
        default -> Status.INTERNAL;
      };
      call.close(status.withDescription(Names.truncate(problem.path("detail").asText(), MAX_TEXT_BYTES)), trailers);
    }
  }
}
