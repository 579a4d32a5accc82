package vow.clients;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import javax.sql.DataSource;
import org.apache.seata.spring.annotation.GlobalTransactionScanner;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.util.ClassUtils;

/** A Spring application with an unchanged Seata client. Each connection to its port is a {@link Session}. */
public final class Service {
  static final String GROUP = "default_tx_group";

  public static void main(String[] arguments) {
    try {
      serve(start());
    } catch (Throwable error) {
      error.printStackTrace();
      Runtime.getRuntime().halt(1); // The client's threads would keep the process alive.
    }
  }

  private static AnnotationConfigApplicationContext start() throws ClassNotFoundException {
    GlobalTransactionScanner.setAccessKey(System.getProperty("accessKey"));
    GlobalTransactionScanner.setSecretKey(System.getProperty("secretKey"));
    var context = new AnnotationConfigApplicationContext();
    context.registerBean(
        GlobalTransactionScanner.class, () -> new GlobalTransactionScanner(System.getProperty("application"), GROUP));
    context.registerBean(Databases.class);
    context.registerBean(Scopes.class);
    context.registerBean(Load.class);
    context.registerBean(CountingAction.Counter.class);
    String url = System.getProperty("database.tcc");
    if (url != null) registerPayments(context, Databases.pool(url));
    context.refresh();
    return context;
  }

  private static void registerPayments(AnnotationConfigApplicationContext context, DataSource database)
      throws ClassNotFoundException {
    String fence = "org.apache.seata.rm.fence.SpringFenceConfig";
    if (!ClassUtils.isPresent(fence, null)) fence = "io.seata.rm.tcc.config.TCCFenceConfig"; // client 1.8
    context.registerBean(Class.forName(fence), database, new DataSourceTransactionManager(database));
    context.registerBean(PaymentAction.Payments.class, new JdbcTemplate(database));
  }

  private static void serve(AnnotationConfigApplicationContext context) throws IOException {
    try (var listener = new ServerSocket(Integer.getInteger("port"), 50, InetAddress.getLoopbackAddress())) {
      while (true) new Thread(new Session(context, listener.accept())).start();
    }
  }
}
