package vow.spring;

import java.util.function.Supplier;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.core.task.TaskDecorator;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;

/** Adds a decorator to Spring's executors. As a bean, it would displace the application's own one in Spring Boot 3. */
record ExecutorGuards(Supplier<TaskDecorator> decorator) implements BeanPostProcessor {
  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    if (bean instanceof ThreadPoolTaskExecutor executor) {
      executor.setTaskDecorator(withDecoratorOf(executor));
    } else if (bean instanceof SimpleAsyncTaskExecutor executor) {
      executor.setTaskDecorator(withDecoratorOf(executor));
    }
    return bean;
  }

  private TaskDecorator withDecoratorOf(Object executor) {
    // The executors have a setter, but no getter.
    var own = (TaskDecorator) new DirectFieldAccessor(executor).getPropertyValue("taskDecorator");
    return task -> decorator.get().decorate(own == null ? task : own.decorate(task));
  }
}
