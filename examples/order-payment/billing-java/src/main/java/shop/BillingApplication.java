package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;

/** The order service: {@code POST /orders {"id": "o-1", "customer": "ada", "item": "tea", "quantity": 2}}. */
@SpringBootApplication
@RestController
public class OrderApplication {
  private final Orders orders;

  OrderApplication(Orders orders) {
    this.orders = orders;
  }

  @PostMapping("/orders")
  @ResponseStatus(HttpStatus.CREATED)
  Orders.Order place(@RequestBody Orders.Order order) {
    orders.place(order);
    return order;
  }

  public static void main(String[] arguments) {
    SpringApplication.run(OrderApplication.class, arguments);
  }
}
