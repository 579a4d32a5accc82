import java.io.PrintStream;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.logging.Level;
import java.util.logging.Logger;
import javax.sql.DataSource;

/**
 * Transfers between two databases, through the transaction manager in the system property {@code manager}.
 *
 * <p>Each line of the input describes an interval. The response is a line with the number of transfers, their rate, and
 * their latencies in microseconds.
 */
public final class Transfers {
  private record Interval(int threads, long warmUpMs, long lengthMs, int hotAccounts, int statements) {}

  /** The results of one thread. */
  private static final class Counts {
    long transfers;
    long measured;
    final StringBuilder latencies = new StringBuilder();
  }

  private static final int MAX_STATEMENTS = 10;

  private final Manager manager;
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final DataSource from;
  private final DataSource to;
  private final int accounts;

  /** The arguments are two JDBC URLs, the pool size, the number of accounts, and the directory of the log. */
  public static void main(String[] arguments) {
    // Atomikos prints notices to the standard output.
    PrintStream responses = System.out;
    System.setOut(System.err);
    Logger.getLogger("").setLevel(Level.WARNING);

    try {
      Transfers transfers = new Transfers(arguments);
      Scanner input = new Scanner(System.in);
      while (input.hasNext()) {
        var interval =
            new Interval(input.nextInt(), input.nextLong(), input.nextLong(), input.nextInt(), input.nextInt());
        responses.println(transfers.run(interval));
      }
    } catch (Exception failure) {
      failure.printStackTrace();
    }
    Runtime.getRuntime().halt(1);
  }

  private Transfers(String[] arguments) throws Exception {
    int poolSize = Integer.parseInt(arguments[2]);
    accounts = Integer.parseInt(arguments[3]);

    String name = System.getProperty("manager", "atomikos");
    manager = switch (name) {
      case "atomikos" -> new AtomikosManager(poolSize, arguments[4]);
      case "bare" -> new BareManager();
      case "seata" -> new SeataManager();
      case "vow" -> new VowManager();
      default -> throw new IllegalArgumentException("unknown manager " + name);
    };

    from = manager.open("from", arguments[0], poolSize);
    to = manager.open("to", arguments[1], poolSize);
  }

  private String run(Interval interval) throws Exception {
    long start = System.nanoTime() + interval.warmUpMs * 1_000_000;
    long end = start + interval.lengthMs * 1_000_000;
    List<Future<Counts>> running = new ArrayList<>();
    for (int i = 0; i < interval.threads; i++) {
      int thread = i;
      running.add(threads.submit(() -> repeat(interval, thread, start, end)));
    }

    var total = new Counts();
    for (Future<Counts> future : running) {
      Counts counts = future.get();
      total.transfers += counts.transfers;
      total.measured += counts.measured;
      total.latencies.append(counts.latencies);
    }
    return total.transfers + " " + total.measured * 1000.0 / interval.lengthMs + total.latencies;
  }

  // Chooses the accounts as bench/xa/environment.cc does.
  private Counts repeat(Interval interval, int thread, long start, long end) throws Exception {
    var counts = new Counts();
    var random = new Random(thread);
    int perThread = accounts / interval.threads;

    for (long begin = System.nanoTime(); begin < end; begin = System.nanoTime()) {
      int ownAccount = thread * perThread + (int) (counts.transfers * 7919 % (perThread - MAX_STATEMENTS));
      int account = interval.hotAccounts > 0 ? random.nextInt(interval.hotAccounts) : ownAccount;

      manager.commit(List.of(
          new Manager.Branch(from, connection -> update(connection, account, -1, interval.statements)),
          new Manager.Branch(to, connection -> update(connection, account, 1, interval.statements))));
      counts.transfers++;

      long now = System.nanoTime();
      if (now < start || now >= end) continue;
      counts.measured++;
      if (begin >= start) counts.latencies.append(' ').append((now - begin) / 1000);
    }
    return counts;
  }

  // The amounts after the first add up to 0.
  private static void update(Connection connection, int account, int amount, int statements) throws SQLException {
    try (
        PreparedStatement move = connection.prepareStatement("update account set balance = balance + ? where id = ?")) {
      for (int i = 0; i < statements; i++) {
        int further = i % 3 == 0 ? -2 : 1;
        move.setLong(1, i == 0 ? amount : further);
        move.setInt(2, account + i);
        move.executeUpdate();
      }
    }
  }
}
