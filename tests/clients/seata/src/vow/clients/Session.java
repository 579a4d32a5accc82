package vow.clients;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.List;
import org.apache.seata.core.context.RootContext;
import org.apache.seata.discovery.registry.RegistryFactory;
import org.apache.seata.tm.api.GlobalTransactionContext;
import org.springframework.context.ApplicationContext;
import org.springframework.util.MethodInvoker;

/**
 * One application thread that a test controls. A request is a JSON array on one line: a command and its arguments. The
 * response has either a "result" or an "error", which lists an exception and its causes.
 *
 * <p>A command that enters an annotated method responds from inside it. The later "return" or "throw" leaves the
 * method, and responds with the result that the method's caller sees.
 */
final class Session implements Runnable {
  private static final ObjectMapper JSON = new ObjectMapper();

  private final ApplicationContext context;
  private final Socket socket;
  private final BufferedReader input;

  Session(ApplicationContext context, Socket socket) throws IOException {
    this.context = context;
    this.socket = socket;
    this.input = new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8));
  }

  @Override
  public void run() {
    try (socket) {
      serve();
    } catch (IOException closed) {
      // The test has closed the connection, and any open transaction has been rolled back.
    }
  }

  private void serve() throws IOException {
    for (String line; (line = input.readLine()) != null; ) {
      JsonNode request = JSON.readTree(line);
      String command = request.get(0).asText();
      if (command.equals("return")) return;
      if (command.equals("throw")) throw new IllegalStateException("the application rolls back");
      try {
        respond("result", execute(command, request));
      } catch (Exception error) {
        respond("error", describe(error));
      }
    }
    throw new EOFException();
  }

  private void serveScope() throws IOException {
    respond("result", RootContext.getXID());
    serve();
  }

  private Object execute(String command, JsonNode request) throws Exception {
    Scopes scopes = context.getBean(Scopes.class);
    Load load = context.getBean(Load.class);
    switch (command) {
      case "transaction" -> scopes.transaction(this::serveScope);
      case "short_transaction" -> scopes.shortTransaction(this::serveScope);
      case "state_machine" -> scopes.stateMachine(this::serveScope);
      case "global_lock" -> scopes.globalLock(this::serveScope);
      case "join" -> RootContext.bind(request.get(1).asText());
      case "commit" -> GlobalTransactionContext.reload(request.get(1).asText()).commit();
      case "rollback" -> GlobalTransactionContext.reload(request.get(1).asText()).rollback();
      case "sql" -> context.getBean(Databases.class).execute(request.get(1).asText(), request.get(2).asText());
      case "reserve" -> invoke(context.getBean("payments"), "reserve", request.get(1).asInt(), request.get(2).asInt());
      case "saga_step" -> invoke(context.getBean("saga"), "execute", request.get(1).asInt());
      case "start_load" -> load.start(
          Load.Workload.valueOf(request.get(1).asText()), request.get(2).asInt(), request.get(3).asInt());
      case "stop_load" -> load.stop();
      default -> {
        return query(command, request, load);
      }
    }
    return null;
  }

  private static Object query(String command, JsonNode request, Load load) throws Exception {
    return switch (command) {
      case "counters" -> load.counters();
      case "latencies_us" -> load.measureLatenciesUs(request.get(1).asLong());
      case "outcomes" -> load.outcomes();
      case "coordinator_ports" -> coordinators().stream().map(InetSocketAddress::getPort).toList();
      default -> throw new IllegalArgumentException("unknown command " + command);
    };
  }

  /** Returns the addresses to which the client currently sends its requests. */
  @SuppressWarnings("unchecked")
  private static List<InetSocketAddress> coordinators() throws ReflectiveOperationException {
    return (List<InetSocketAddress>) invoke(RegistryFactory.getInstance(), "aliveLookup", Service.GROUP);
  }

  /** Calls a method that does not exist, or belongs to another class, with some clients. */
  private static Object invoke(Object target, String method, Object... arguments) throws ReflectiveOperationException {
    var invoker = new MethodInvoker();
    invoker.setTargetObject(target);
    invoker.setTargetMethod(method);
    invoker.setArguments(arguments);
    invoker.prepare();
    return invoker.invoke();
  }

  private void respond(String key, Object value) throws IOException {
    String line = JSON.writeValueAsString(Collections.singletonMap(key, value)) + "\n";
    socket.getOutputStream().write(line.getBytes(StandardCharsets.UTF_8));
  }

  private static String describe(Throwable error) {
    return error.getCause() == null ? error.toString() : error + "\ncaused by " + describe(error.getCause());
  }
}
