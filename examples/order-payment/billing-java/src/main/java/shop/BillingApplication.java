package shop;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.ResponseStatus;
import org.springframework.web.bind.annotation.RestController;

/** The billing service: {@code POST /invoices {"order": "o-1", "customer": "ada", "amount": 6}}. */
@SpringBootApplication
@RestController
public class BillingApplication {
  private final Invoices invoices;

  BillingApplication(Invoices invoices) {
    this.invoices = invoices;
  }

  @PostMapping("/invoices")
  @ResponseStatus(HttpStatus.CREATED)
  Invoices.Invoice issue(@RequestBody Invoices.Invoice invoice) {
    invoices.issue(invoice);
    return invoice;
  }

  @GetMapping("/health")
  void health() {}

  public static void main(String[] arguments) {
    SpringApplication.run(BillingApplication.class, arguments);
  }
}
