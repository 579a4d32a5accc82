package vow;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Arrays;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import vow.database.BarrierRows;
import vow.database.Database;
import vow.internal.Errors;
import vow.internal.Json;
import vow.internal.Names;

/**
 * An operation that holds a reservation instead of a lock. Its <em>try</em> commits immediately. Vow then runs its
 * <em>confirm</em> if the transaction commits, and otherwise its <em>cancel</em>. It needs no prepared transactions.
 *
 * <pre>{@code
 * TccAction<Integer> reserve = vow.action("stock", "reserve", Integer.class)
 *     .onTry(count -> jdbc.update("UPDATE stock SET quantity = quantity - ?", count))
 *     .onCancel(count -> jdbc.update("UPDATE stock SET quantity = quantity + ?", count))
 *     .register();
 *
 * vow.run("place-order", () -> reserve.call(2));
 * }</pre>
 *
 * <p>Each callback runs in a local transaction of the resource, and its writes there take effect once.
 *
 * @param <P> the payload, which Jackson converts to JSON and back
 */
public final class TccAction<P> {
  /**
   * A callback of an action.
   *
   * @param <P> the payload
   */
  @FunctionalInterface
  public interface Callback<P> {
    /** Does the work, or throws to roll it back. */
    void run(P payload) throws Exception;
  }

  /**
   * The callbacks of an action. {@link Vow#action} returns it.
   *
   * @param <P> the payload
   */
  public static final class Builder<P> {
    private final Vow vow;
    private final Resource resource;
    private final String name;
    private final Class<P> type;
    private Work.Function<P, P> onTry;
    private Callback<P> onConfirm;
    private Callback<P> onCancel;

    Builder(Vow vow, Resource resource, String name, Class<P> type) {
      this.vow = vow;
      this.resource = resource;
      this.name = name;
      this.type = type;
    }

    /** Sets the callback that checks and reserves. It throws if the operation is impossible. */
    public Builder<P> onTry(Callback<P> callback) {
      return onTryReturning(payload -> {
        callback.run(payload);
        return payload;
      });
    }

    /** Sets a try that returns the payload for the caller and the other callbacks, for example with a generated ID. */
    public Builder<P> onTryReturning(Work.Function<P, P> callback) {
      onTry = callback;
      return this;
    }

    /** Sets the callback that uses the reservation. It is retried until it succeeds. */
    public Builder<P> onConfirm(Callback<P> callback) {
      onConfirm = callback;
      return this;
    }

    /** Sets the callback that reverts the try. It is retried until it succeeds. */
    public Builder<P> onCancel(Callback<P> callback) {
      onCancel = callback;
      return this;
    }

    /** {@return the action} Register it at startup, in every process that uses the resource. */
    public TccAction<P> register() {
      if (onTry == null || onConfirm == null && onCancel == null) {
        throw Errors.BAD_OPTIONS.with("the action '" + name + "' lacks a callback",
            "set onTry(), and an onCancel() that reverts it");
      }

      var action = new TccAction<>(this);
      vow.worker.register(action);
      return action;
    }
  }

  final Database database;
  final String name;
  private final Vow vow;
  private final Class<P> type;
  private final Work.Function<P, P> onTry;
  private final Callback<P> onConfirm; // null if the try has done everything
  private final Callback<P> onCancel; // null if the try only checks

  private TccAction(Builder<P> builder) {
    vow = builder.vow;
    database = builder.resource.database;
    name = builder.name;
    type = builder.type;
    onTry = builder.onTry;
    onConfirm = builder.onConfirm;
    onCancel = builder.onCancel;
  }

  /**
   * Runs the try, as a part of the thread's transaction. If it throws, the transaction cannot commit. A checked exception
   * of the callback becomes the cause of a {@link VowException}.
   *
   * @return the payload as the try has left it
   */
  public P call(P payload) {
    Transaction transaction = vow.bound();
    if (transaction == null) {
      throw Errors.BAD_OPTIONS.with("cannot try '" + name + "': no transaction is active on this thread",
          "call it in a method with @VowTransactional or in Vow.run(), or in a request that has joined a transaction");
    }

    BarrierRows.Key key = transaction.guarded(() -> newKey(transaction));
    var local = new BarrierTransaction(transaction, database, name);
    var branch = new AtomicReference<Try>();
    try {
      P result = local.run(rows -> {
        branch.set(new Try(vow, database, key, rows.tableId()));
        return runTry(rows, key, payload);
      });
      transaction.calls.addIrreversibleWork();
      return result;
    } catch (Exception error) {
      throw fail(transaction, local, key, error);
    } catch (Error error) {
      transaction.setRollbackOnly();
      throw error;
    } finally {
      if (local.hasReachedCommit()) { // After a failed commit, the rollback cancels whatever has taken effect.
        transaction.branches.tries.add(branch.get());
      }
    }
  }

  /** {@return the resource on which the callbacks run} */
  public Resource resource() {
    return vow.resource(database.name());
  }

  /** Runs the confirm or the cancel, with the payload of a row. */
  void finish(boolean isCommit, byte[] payload) throws Exception {
    Callback<P> callback = isCommit ? onConfirm : onCancel;
    if (callback != null) {
      callback.run(Json.to(Json.parse(payload), type));
    }
  }

  private BarrierRows.Key newKey(Transaction transaction) {
    if (transaction.options.isReadOnly()) {
      throw Errors.BAD_OPTIONS.with(
          "cannot try '" + name + "' in a read-only transaction", "remove readOnly from the outer method");
    }

    String xid = transaction.xid();
    transaction.requireTime(database.name(), "try '" + name + "'");
    vow.worker.requireAccepted(name);

    String branch = Names.barrier(transaction.path, database.name(), transaction.branches.tries.size());
    return BarrierRows.Key.ofTry(xid, new Names.Preparation(branch, Names.randomNonce()), name);
  }

  /** The row precedes the work, so that a contended row is locked only from the callback's statement to the commit. */
  private P runTry(BarrierRows rows, BarrierRows.Key key, P payload) throws Exception {
    byte[] stored = encode(payload);
    if (!rows.add(key, BarrierRows.State.PREPARED, stored)) {
      throw whyNotAdded(key, rows.find(key));
    }

    // The try gets a decoded copy, so that it sees what its cancel will see.
    P result = onTry.apply(Json.to(Json.parse(stored), type));

    byte[] changed = encode(result);
    if (!Arrays.equals(changed, stored)) {
      rows.set(key, BarrierRows.State.PREPARED, changed);
    }
    return result;
  }

  /** A payload that cannot be decoded would otherwise fail only the cancel, and forever. */
  private byte[] encode(P payload) {
    try {
      JsonNode value = Json.fromDeterministically(payload);
      Json.requireRestorable(payload, value, type);
      return Json.format(value);
    } catch (IllegalArgumentException error) {
      throw Errors.BAD_OPTIONS.with(error, "use a payload that Jackson can convert to JSON and back, such as a record");
    }
  }

  private static VowException whyNotAdded(BarrierRows.Key key, BarrierRows.Row row) {
    String branch = key.preparation().branch();
    if (row == null) {
      return Errors.DATABASE_DEADLINE_PASSED.with(key.name(), "be tried");
    }

    return switch (row.state()) {
      case CANCELLED -> Errors.ALREADY_CANCELLED.with(branch);
      case COMMITTED -> Errors.ALREADY_COMMITTED.with(branch);
      default -> Errors.ALREADY_TRIED.with(branch, row.action());
    };
  }

  /** Prevents the commit, and returns the exception for the caller. */
  private RuntimeException fail(Transaction transaction, BarrierTransaction local, BarrierRows.Key key, Exception error) {
    if (error instanceof OutcomeUnknownException && local.hasReachedCommit()) {
      return transaction.fail(Errors.TRY_IN_DOUBT.with(key.preparation().branch(), error));
    }
    if (local.failure() != null) {
      transaction.fail(local.failure());
    }
    if (error instanceof VowException own) {
      return transaction.fail(own);
    }

    // The application's own refusal is no error of the SDK, so a called service can still report it as an expected one.
    transaction.setRollbackOnly();
    if (error instanceof RuntimeException unchecked) {
      return unchecked;
    }
    return Objects.requireNonNullElseGet(local.failure(), () -> Errors.ROLLBACK_ONLY.with(transaction.name(), error));
  }
}
