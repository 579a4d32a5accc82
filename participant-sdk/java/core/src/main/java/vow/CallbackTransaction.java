package vow;

import java.net.URI;
import java.sql.Connection;
import vow.internal.Deadline;
import vow.internal.Errors;
import vow.internal.Names;

/** A local transaction of one resource, in which a callback of the application runs beside the row that records it. */
abstract sealed class CallbackTransaction extends Transaction permits BarrierTransaction, StepTransaction {
  CallbackTransaction(Vow vow, String name, Deadline deadline) {
    super(vow, TransactionOptions.named(name).withIsolation(Connection.TRANSACTION_READ_COMMITTED), Names.ROOT_PATH,
        false);
    this.deadline = deadline;
  }

  /** A callback may call anything, and passes a key on to make that idempotent. */
  @Override
  public boolean includes(URI uri) {
    return false;
  }

  @Override
  String requireXid() {
    throw Errors.BAD_OPTIONS.with("'" + name() + "' is a saga step or a TCC callback, and so a local transaction",
        "use only its own database, and give any other work a step or an action of its own");
  }
}
