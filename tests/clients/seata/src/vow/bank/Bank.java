package vow.bank;

import javax.servlet.ServletContext;
import javax.sql.DataSource;
import org.apache.catalina.Context;
import org.apache.catalina.LifecycleException;
import org.apache.catalina.connector.Connector;
import org.apache.catalina.startup.Tomcat;
import org.apache.seata.integration.http.TransactionPropagationInterceptor;
import org.apache.seata.rm.fence.SpringFenceConfig;
import org.springframework.context.annotation.AnnotationConfigUtils;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.web.context.WebApplicationContext;
import org.springframework.web.context.support.GenericWebApplicationContext;
import org.springframework.web.servlet.DispatcherServlet;
import org.springframework.web.servlet.config.annotation.DelegatingWebMvcConfiguration;
import org.springframework.web.servlet.config.annotation.InterceptorRegistry;
import org.springframework.web.servlet.config.annotation.WebMvcConfigurer;
import vow.clients.Databases;
import vow.clients.Service;

/** The Java bank of tests/clients/mixed: Spring MVC on Tomcat, with an unchanged Seata client. */
public final class Bank implements WebMvcConfigurer {
  public static void main(String[] arguments) {
    try {
      serve();
    } catch (Throwable error) {
      error.printStackTrace();
      Runtime.getRuntime().halt(1); // The client's threads would keep the process alive.
    }
  }

  @Override
  public void addInterceptors(InterceptorRegistry registry) {
    registry.addInterceptor(new TransactionPropagationInterceptor()).excludePathPatterns("/serve/plain");
  }

  private static void serve() throws LifecycleException {
    var tomcat = new Tomcat();
    Context root = tomcat.addContext("", null);
    var dispatcher = new DispatcherServlet(startApplication(root.getServletContext()));
    Tomcat.addServlet(root, "bank", dispatcher).setLoadOnStartup(1);
    root.addServletMappingDecoded("/", "bank");

    var connector = new Connector();
    connector.setPort(Integer.getInteger("port"));
    connector.setProperty("address", "127.0.0.1");
    connector.setProperty("bindOnInit", "false"); // An open port tells the tests that the bank is ready.
    connector.setThrowOnFailure(true);
    tomcat.setConnector(connector);

    tomcat.start();
    tomcat.getServer().await();
  }

  private static WebApplicationContext startApplication(ServletContext servlets) {
    var context = new GenericWebApplicationContext(servlets);
    AnnotationConfigUtils.registerAnnotationConfigProcessors(context);
    Service.registerSeata(context);

    DataSource database = Databases.pool(System.getProperty("database.tcc"));
    context.registerBean(SpringFenceConfig.class, database, new DataSourceTransactionManager(database));
    context.registerBean(TransferAction.Transfers.class, new JdbcTemplate(database));

    context.registerBean(DelegatingWebMvcConfiguration.class);
    context.registerBean(Bank.class);
    context.registerBean(Worker.class);
    context.registerBean(Routes.class);
    context.refresh();
    return context;
  }
}
