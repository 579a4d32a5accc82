package upstream;

import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectUniqueId;
import static org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder.request;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Wrapper;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.regex.Pattern;
import javax.sql.DataSource;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherFactory;
import org.postgresql.ds.PGSimpleDataSource;
import org.postgresql.test.TestUtil;
import vow.TransactionOptions;
import vow.Vow;
import vow.Work;

/** Runs the test classes of pgjdbc that its arguments name. projects.py makes their TestUtil call {@link #open}. */
public final class Upstream {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final String MODE = System.getenv("UPSTREAM_MODE");
  private static final Vow VOW = MODE.equals("without_vow") ? null : Vow.builder().build();
  private static final Requested REQUESTED = new Requested();
  private static final DataSource DATABASE = VOW == null ? REQUESTED : VOW.enlist("upstream", REQUESTED);
  private static final DataSource WITNESS = VOW == null ? null : VOW.enlist("witness", witness());

  /** The names of the tests whose results depend on timing. They do not run. */
  private static final Pattern RACING =
      Pattern.compile("Timeout|[cC]ancelQuery|Cancels|InProgress|concurrent|fastCloses|Finalizers|Asap");

  /** A data source that connects with the settings of the thread's latest call of {@link #open}. */
  private static final class Requested extends PGSimpleDataSource {
    final ThreadLocal<String> url = new ThreadLocal<>();
    final ThreadLocal<Properties> properties = new ThreadLocal<>();

    @Override
    public Connection getConnection() throws SQLException {
      return DriverManager.getConnection(url.get(), properties.get());
    }
  }

  private static DataSource witness() {
    var source = new PGSimpleDataSource();
    source.setUrl("jdbc:postgresql://" + System.getenv("PGHOST") + ":" + System.getenv("PGPORT") + "/witness");
    source.setUser(System.getenv("PGUSER"));
    return source;
  }

  public static Connection open(String url, Properties properties) throws SQLException {
    REQUESTED.url.set(url);
    REQUESTED.properties.set(properties);
    return DATABASE.getConnection();
  }

  /** Replaces a cast, which may be in a method that declares no checked exception. */
  public static <T> T unwrap(Wrapper proxy, Class<T> type) {
    try {
      return proxy.unwrap(type);
    } catch (SQLException error) {
      throw new IllegalStateException(error);
    }
  }

  public static void main(String[] classes) throws Exception {
    if (VOW != null) {
      inTransaction(() -> {
        try (Connection connection = TestUtil.openDB()) {
          TestUtil.execute(connection, "CREATE TABLE enlisted (); DROP TABLE enlisted");
        }
      });
    }

    Launcher launcher = LauncherFactory.create();
    var selectors = Arrays.stream(classes).map(name -> selectClass("org.postgresql.test." + name));
    TestPlan plan = launcher.discover(request().selectors(selectors.toList()).build());
    try (var results = new PrintWriter(System.getenv("UPSTREAM_RESULTS"))) {
      for (TestIdentifier engine : plan.getRoots()) {
        for (TestIdentifier test : plan.getDescendants(engine)) {
          if (plan.getChildren(test).isEmpty() && test.getSource().orElse(null) instanceof MethodSource method) {
            run(launcher, test, method.getJavaClass().getSimpleName() + "." + method.getMethodName(), results);
          }
        }
      }
    }
    System.exit(0);
  }

  /** Runs one test by itself, so that its transaction also covers the fixtures, which open the connections. */
  private static void run(Launcher launcher, TestIdentifier test, String name, PrintWriter results) {
    if (RACING.matcher(name).find()) {
      return;
    }

    TestExecutionListener listener = new TestExecutionListener() {
      @Override
      public void executionFinished(TestIdentifier finished, TestExecutionResult result) {
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
          record(results, name, result.getThrowable().orElseThrow());
        } else if (result.getStatus() == TestExecutionResult.Status.SUCCESSFUL && finished.isTest()) {
          record(results, name, null);
        }
      }
    };

    Work.Action<SQLException> execute =
        () -> launcher.execute(request().selectors(List.of(selectUniqueId(test.getUniqueId()))).build(), listener);
    try {
      if (MODE.equals("in_transaction")) {
        inTransaction(execute);
      } else {
        execute.run();
      }
    } catch (SQLException | RuntimeException error) {
      record(results, name, error);
    }
  }

  /** Also writes to a second database, because a transaction on one database commits without the coordinator. */
  private static void inTransaction(Work.Action<SQLException> action) throws SQLException {
    VOW.run(TransactionOptions.named("test").withTimeout(Duration.ofSeconds(30)), () -> {
      try (Connection connection = WITNESS.getConnection()) {
        TestUtil.execute(connection, "INSERT INTO witness DEFAULT VALUES");
      }
      action.run();
      return null;
    });
  }

  private static void record(PrintWriter results, String test, Throwable error) {
    var trace = new StringWriter();
    if (error != null) {
      error.printStackTrace(new PrintWriter(trace));
    }
    results.println(JSON.createObjectNode().put("test", test).put("error", error == null ? null : trace.toString()));
    results.flush();
  }
}
