package vow.spring;

import org.springframework.core.task.TaskDecorator;
import vow.Vow;

/**
 * Makes a task fail if a transaction has submitted it and it uses a database or a service, because that work would
 * commit alone. The executors that the application has as beans get it automatically.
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
    return guard.decorate(task, vow.current().orElse(null));
  }
}
