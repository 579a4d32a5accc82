package shop;

import org.apache.seata.spring.annotation.GlobalTransactional;
import org.apache.seata.tm.api.transaction.Propagation;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;

/** Issues invoices. Each SQL statement that changes a row is an AT branch, which Seata's client can undo. */
@Service
public class Invoices {
  public record Invoice(String order, String customer, long amount) {}

  private final JdbcTemplate database;
  private final Payments payments;

  Invoices(JdbcTemplate database, Payments payments) {
    this.database = database;
    this.payments = payments;
  }

  /**
   * Records the invoice and charges the customer, in the transaction that Seata's starter has found in the request's
   * header TX_XID. If a proxy drops that header, MANDATORY fails the request, which would otherwise commit alone.
   */
  @GlobalTransactional(propagation = Propagation.MANDATORY)
  public void issue(Invoice invoice) {
    database.update("INSERT INTO invoice (order_id, customer, amount) VALUES (?, ?, ?)",
        invoice.order(), invoice.customer(), invoice.amount());
    payments.charge(invoice.customer(), invoice.amount());
  }
}
