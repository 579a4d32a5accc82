package vow.stacks;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.grpc.CallOptions;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import io.grpc.MethodDescriptor;
import io.grpc.Server;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.ServerCalls;
import io.grpc.stub.StreamObserver;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import vow.spring.rpc.VowGrpc;

class GrpcTest extends RpcTest {
  private static final MethodDescriptor<String, String> RESERVE = MethodDescriptor.newBuilder(new Text(), new Text())
      .setType(MethodDescriptor.MethodType.UNARY)
      .setFullMethodName("Stock/Reserve")
      .build();

  private Server server;
  private ManagedChannel channel;

  private static final class Text implements MethodDescriptor.Marshaller<String> {
    @Override
    public InputStream stream(String value) {
      return new ByteArrayInputStream(value.getBytes(UTF_8));
    }

    @Override
    public String parse(InputStream bytes) {
      try {
        return new String(bytes.readAllBytes(), UTF_8);
      } catch (IOException error) {
        throw new UncheckedIOException(error);
      }
    }
  }

  @BeforeEach
  void start() throws IOException {
    service = serviceApplication().run();
    var stock = ServerServiceDefinition.builder("Stock").addMethod(RESERVE, ServerCalls.asyncUnaryCall(this::handle));
    server = NettyServerBuilder.forAddress(new InetSocketAddress("127.0.0.1", 0), InsecureServerCredentials.create())
        .addService(stock.build())
        .intercept(service.getBean(VowGrpc.class).serverInterceptor())
        .build()
        .start();

    caller = application().run("--vow.hosts=127.0.0.1", "--vow.call-header=" + SECRET);
    channel = Grpc.newChannelBuilderForAddress("127.0.0.1", server.getPort(), InsecureChannelCredentials.create())
        .proxyDetector(address -> null)
        .intercept(caller.getBean(VowGrpc.class).clientInterceptor())
        .build();
  }

  @AfterEach
  void disconnect() {
    channel.shutdownNow();
    server.shutdownNow();
  }

  @Override
  void reserve(String item) {
    assertThat(ClientCalls.blockingUnaryCall(channel, RESERVE, CallOptions.DEFAULT, item)).isEqualTo("reserved");
  }

  @Override
  int statusOfMissing() {
    return VowGrpc.statusOf(Status.Code.NOT_FOUND);
  }

  private void handle(String item, StreamObserver<String> response) {
    insert(service.getBean(DataSource.class), item);

    if (item.equals("missing")) {
      response.onError(Status.NOT_FOUND.withDescription("no such item").asException());
    } else if (!item.equals("late")) {
      response.onNext("reserved");
      response.onCompleted();
    }
  }
}
