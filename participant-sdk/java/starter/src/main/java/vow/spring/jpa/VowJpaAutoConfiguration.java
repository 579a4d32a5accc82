package vow.spring.jpa;

import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import vow.Vow;
import vow.spring.DataSources;
import vow.spring.VowAutoConfiguration;

/** Connects Hibernate to the transactions. */
@AutoConfiguration(after = VowAutoConfiguration.class)
@ConditionalOnBean(Vow.class)
@ConditionalOnClass(name = {"org.hibernate.Session", "org.springframework.orm.jpa.EntityManagerFactoryUtils"})
public class VowJpaAutoConfiguration {
  @Bean
  static EntityManagerFactories vowEntityManagerFactories(
      ConfigurableListableBeanFactory beans, DataSources dataSources) {
    return new EntityManagerFactories(beans, dataSources);
  }
}
