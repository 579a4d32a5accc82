package vow.spring;

import java.util.Map;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import vow.Vow;

/**
 * Provides the health indicator {@code vow}. Without a coordinator it is DEGRADED, which leaves the application UP:
 * local work continues, and a restart would not help.
 */
@AutoConfiguration(after = VowAutoConfiguration.class)
@ConditionalOnBean(Vow.class)
@ConditionalOnProperty(name = "management.health.vow.enabled", matchIfMissing = true)
public class VowHealthAutoConfiguration {
  private static Map<String, String> problems(Vow vow) {
    return vow.probe().map(problem -> Map.of("coordinator", problem)).orElse(Map.of());
  }

  private static String status(Map<String, String> problems) {
    return problems.isEmpty() ? "UP" : "DEGRADED";
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.actuate.health.HealthIndicator")
  static class SpringBoot3 {
    @Bean
    org.springframework.boot.actuate.health.HealthIndicator vowHealthIndicator(Vow vow) {
      return () -> {
        Map<String, String> problems = problems(vow);
        return org.springframework.boot.actuate.health.Health.status(status(problems)).withDetails(problems).build();
      };
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
  static class SpringBoot4 {
    @Bean
    org.springframework.boot.health.contributor.HealthIndicator vowHealthIndicator(Vow vow) {
      return () -> {
        Map<String, String> problems = problems(vow);
        return org.springframework.boot.health.contributor.Health.status(status(problems))
            .withDetails(problems)
            .build();
      };
    }
  }
}
