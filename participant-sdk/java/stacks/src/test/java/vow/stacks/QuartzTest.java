package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;

import javax.sql.DataSource;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.quartz.Job;
import org.quartz.JobBuilder;
import org.quartz.JobExecutionContext;
import org.quartz.Scheduler;
import org.quartz.SchedulerException;
import org.quartz.TriggerBuilder;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.transaction.support.TransactionTemplate;

/** Quartz keeps its jobs in the enlisted database, and ends its own transactions on that pool's connections. */
@EnabledIfEnvironmentVariable(named = "ORDERS_DATABASE", matches = "postgresql:.*") // MySQL's user may not add indexes.
class QuartzTest extends StackTest {
  public static class InsertItem implements Job {
    @Autowired DataSource orders;

    @Override
    public void execute(JobExecutionContext context) {
      insert(orders, context.getJobDetail().getKey().getName());
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void jobRunsOnlyIfItsTransactionCommits(boolean hasVow) throws SchedulerException {
    try (var context = application().run("--vow.enabled=" + hasVow, "--spring.quartz.job-store-type=jdbc",
        "--spring.quartz.jdbc.initialize-schema=always",
        "--spring.quartz.properties.org.quartz.jobStore.driverDelegateClass="
            + "org.quartz.impl.jdbcjobstore.PostgreSQLDelegate")) {
      var scheduler = context.getBean(Scheduler.class);
      locally(context, () -> schedule(scheduler, "kept"));
      context.getBean(TransactionTemplate.class).executeWithoutResult(status -> {
        schedule(scheduler, "reverted");
        status.setRollbackOnly();
      });
      assertThat(direct(ORDERS).queryForList("select job_name from QRTZ_JOB_DETAILS", String.class))
          .containsExactly("kept");

      scheduler.start();
      eventually(() -> assertThat(direct(ORDERS).queryForList("select job_name from QRTZ_JOB_DETAILS")).isEmpty());
      assertThat(committed(ORDERS)).containsExactly("kept");
    }
  }

  private static void schedule(Scheduler scheduler, String name) {
    try {
      scheduler.scheduleJob(
          JobBuilder.newJob(InsertItem.class).withIdentity(name).build(), TriggerBuilder.newTrigger().build());
    } catch (SchedulerException error) {
      throw new AssertionError(error);
    }
  }
}
