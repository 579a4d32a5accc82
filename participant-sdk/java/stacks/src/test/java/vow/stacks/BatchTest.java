package vow.stacks;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.UUID;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.springframework.batch.core.BatchStatus;
import org.springframework.batch.core.JobParametersBuilder;
import org.springframework.batch.core.job.builder.JobBuilder;
import org.springframework.batch.core.launch.JobLauncher;
import org.springframework.batch.core.repository.JobRepository;
import org.springframework.batch.core.step.builder.StepBuilder;
import org.springframework.batch.item.support.ListItemReader;
import org.springframework.transaction.PlatformTransactionManager;

/** Spring Batch records its jobs in the application's database. On MySQL, it draws their IDs from tables. */
class BatchTest extends StackTest {
  @Test
  void jobCommitsEachChunkUntilOneFails() throws Exception {
    try (var context = application().run("--spring.batch.jdbc.initialize-schema=always")) {
      DataSource orders = context.getBean(DataSource.class);
      JobRepository jobs = context.getBean(JobRepository.class);

      var step = new StepBuilder("import", jobs)
          .<String, String>chunk(2, context.getBean(PlatformTransactionManager.class))
          .reader(new ListItemReader<>(List.of("a", "b", "c", "a")))
          .writer(chunk -> chunk.forEach(name -> insert(orders, name)))
          .build();
      var parameters = new JobParametersBuilder().addString("run", UUID.randomUUID().toString()).toJobParameters();
      var job = new JobBuilder("import", jobs).start(step).build();

      assertThat(context.getBean(JobLauncher.class).run(job, parameters).getStatus()).isEqualTo(BatchStatus.FAILED);
    }

    assertThat(committed(ORDERS)).containsExactly("a", "b");
  }
}
