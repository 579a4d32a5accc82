package vow.tests;

import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.ibatis.annotations.Insert;
import org.apache.ibatis.annotations.Mapper;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.data.jpa.repository.JpaRepository;
import org.springframework.data.jpa.repository.config.EnableJpaRepositories;
import org.springframework.retry.annotation.Backoff;
import org.springframework.retry.annotation.EnableRetry;
import org.springframework.retry.annotation.Retryable;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.servlet.ModelAndView;
import vow.CallMode;
import vow.Work;
import vow.spring.VowTransactional;

/** An application with two databases. It also plays the called service, whose handlers the tests supply. */
@EnableAsync
@EnableRetry
@EnableFeignClients
@EnableJpaRepositories(considerNestedRepositories = true)
@SpringBootApplication(proxyBeanMethods = false)
public class Shop {
  /** Exception handlers turn these two into responses with the status 200. */
  static final class Refused extends RuntimeException {
    static final String ENVELOPE = "{\"code\": 500, \"message\": \"the balance is too low\"}";
  }

  static final class RefusedWithView extends RuntimeException {}

  interface Items extends JpaRepository<Item, String> {}

  @Mapper
  interface ItemMapper {
    @Insert("insert into item (name, quantity) values (#{name}, 0)")
    void insert(String name);
  }

  @FeignClient(name = "shop", url = "http://127.0.0.1", fallback = Unavailable.class)
  public interface Client {
    @PostMapping
    String post(URI uri);
  }

  @Component
  static class Unavailable implements Client {
    @Override
    public String post(URI uri) {
      return "fallback";
    }
  }

  /** Methods with each annotation, whose bodies the tests supply. */
  @Component
  static class Methods {
    @VowTransactional
    public void distributed(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @VowTransactional(calls = CallMode.SHARED)
    public void shared(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @VowTransactional(calls = CallMode.SEPARATE)
    public void separate(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @VowTransactional(timeout = 30, maxAttempts = 3)
    public void repeatable(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @VowTransactional(timeout = 1)
    public void brief(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    /** Only one test calls this, so the metrics with its name are that test's. */
    @VowTransactional
    public void measured(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @VowTransactional
    public Object returning(Callable<Object> body) throws Exception {
      return body.call();
    }

    @VowTransactional
    @Retryable(backoff = @Backoff(1))
    public void retried(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @Transactional(timeout = 1)
    public void plainAndBrief(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    public void selfInvoking(Work.Action<Exception> body) throws Exception {
      distributed(body);
    }

    @Transactional
    public void plain(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @Transactional(readOnly = true)
    public void readOnly(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void independent(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @Transactional(propagation = Propagation.NESTED)
    public void nested(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @Transactional(isolation = Isolation.SERIALIZABLE)
    public void serializable(Work.Action<Exception> body) throws Exception {
      body.run();
    }

    @Async
    public void later(Runnable body) {
      body.run();
    }

    @TransactionalEventListener
    public void afterCommit(Runnable event) {
      event.run();
    }
  }

  @RestController
  static class Handlers {
    private static final Map<String, Callable<Object>> BY_ID = new ConcurrentHashMap<>();

    static String register(Callable<Object> handler) {
      String id = UUID.randomUUID().toString();
      BY_ID.put(id, handler);
      return id;
    }

    @PostMapping({"/handlers/{id}", "/steps/{id}"})
    Object handle(@PathVariable String id) throws Exception {
      return BY_ID.get(id).call();
    }

    @ExceptionHandler
    String envelope(Refused error) {
      return Refused.ENVELOPE;
    }

    @ExceptionHandler
    ModelAndView page(RefusedWithView error) {
      return new ModelAndView((model, request, response) -> response.getWriter().write("an error page"));
    }
  }

  @Bean
  @Primary
  HikariDataSource dataSource() {
    return pool(Servers.ORDERS);
  }

  @Bean
  HikariDataSource stock() {
    return pool(Servers.STOCK);
  }

  static HikariDataSource pool(URI database) {
    var pool = new HikariDataSource();
    pool.setJdbcUrl(Servers.jdbcUrl(database));
    return pool;
  }
}
