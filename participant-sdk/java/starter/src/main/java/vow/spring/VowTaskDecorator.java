package vow.spring;

import org.springframework.core.task.TaskDecorator;
import vow.SagaRun;
import vow.Vow;

/**
 * Connects a task to the transaction that has submitted it. Its calls to services join that transaction. Its use of a
 * database fails, because that work would commit alone. The executors that the application has as beans get it
 * automatically.
 *
 * <pre>{@code
 * @Bean
 * Executor reports(Vow vow, EscapeGuard guard) {
 *   var decorator = new VowTaskDecorator(vow, guard);
 *   ExecutorService threads = Executors.newFixedThreadPool(4);
 *   return task -> threads.execute(decorator.decorate(task));
 * }
 * }</pre>
 */
public final class VowTaskDecorator implements TaskDecorator {
  private final Vow vow;
  private final EscapeGuard guard;

  /** Takes two beans of the starter. */
  public VowTaskDecorator(Vow vow, EscapeGuard guard) {
    this.vow = vow;
    this.guard = guard;
  }

  @Override
  public Runnable decorate(Runnable task) {
    SagaRun.rejectInFunction("submit a task");
    return guard.decorate(task, vow.current().orElse(null));
  }
}
