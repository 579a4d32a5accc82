package vow.clients;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import javax.sql.DataSource;
import org.apache.seata.spring.annotation.GlobalTransactionScanner;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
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
    var context = new AnnotationConfigApplicationContext();
    registerSeata(context);
    context.registerBean(Load.class);
    context.registerBean(CountingAction.Counter.class);

    String url = System.getProperty("database.tcc");
    if (url != null) registerActions(context, Databases.pool(url));
    context.refresh();
    return context;
  }

  /** Registers Seata's client, its data sources and the annotated scopes, as the system properties describe them. */
  public static void registerSeata(GenericApplicationContext context) {
    context.registerBean(
        GlobalTransactionScanner.class,
        () -> new GlobalTransactionScanner(System.getProperty("application"), GROUP),
        Service::setAccessKey);
    context.registerBean(Databases.class);
    context.registerBean(Scopes.class);
  }

  /** Sets the properties by name, because client 1.3 does not have them. */
  private static void setAccessKey(BeanDefinition scanner) {
    if (System.getProperty("accessKey") == null) return;
    scanner.getPropertyValues().add("accessKey", System.getProperty("accessKey"));
    scanner.getPropertyValues().add("secretKey", System.getProperty("secretKey"));
  }

  /** Registers the beans "payments" and "saga", as far as pom.xml has compiled them for this client. */
  private static void registerActions(AnnotationConfigApplicationContext context, DataSource database)
      throws ClassNotFoundException {
    var jdbc = new JdbcTemplate(database);
    if (ClassUtils.isPresent("vow.clients.PaymentAction", null)) {
      String fence = "org.apache.seata.rm.fence.SpringFenceConfig";
      if (!ClassUtils.isPresent(fence, null)) fence = "io.seata.rm.tcc.config.TCCFenceConfig"; // before client 2.0
      context.registerBean(Class.forName(fence), database, new DataSourceTransactionManager(database));
      context.registerBean("payments", Class.forName("vow.clients.PaymentAction$Payments"), jdbc);
    } else {
      context.registerBean("payments", UnfencedPaymentAction.Payments.class, jdbc);
    }

    if (ClassUtils.isPresent("vow.clients.SagaAction", null))
      context.registerBean("saga", Class.forName("vow.clients.SagaAction$Journal"), jdbc);
  }

  private static void serve(AnnotationConfigApplicationContext context) throws IOException {
    try (var listener = new ServerSocket(Integer.getInteger("port"), 50, InetAddress.getLoopbackAddress())) {
      while (true) new Thread(new Session(context, listener.accept())).start();
    }
  }
}
