package vow.spring.web;

import java.util.function.Supplier;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.support.MergedBeanDefinitionPostProcessor;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.util.ClassUtils;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.reactive.function.client.ExchangeFilterFunction;
import org.springframework.web.reactive.function.client.WebClient;
import vow.Transaction;
import vow.Vow;
import vow.internal.Errors;
import vow.spring.EscapeGuard;
import vow.spring.VowAutoConfiguration;
import vow.spring.VowProperties;

/** Joins the transactions of incoming requests, and passes transactions on to other services. */
@AutoConfiguration(after = VowAutoConfiguration.class)
@ConditionalOnBean(Vow.class)
@ConditionalOnClass(name = "org.springframework.web.client.RestClient")
public class VowWebAutoConfiguration {
  @Bean
  VowInterceptor vowInterceptor(Vow vow, EscapeGuard guard) {
    return new VowInterceptor(vow, guard);
  }

  /**
   * Vow's interceptor must be the first, or another one could replace a request with a fallback unseen. Sentinel puts
   * its own first, in a post-processor of a type that Spring runs after all others. So this one has that type too.
   */
  @Bean
  static BeanPostProcessor vowRestClients(ObjectProvider<VowInterceptor> interceptor) {
    return new MergedBeanDefinitionPostProcessor() {
      @Override
      public void postProcessMergedBeanDefinition(RootBeanDefinition definition, Class<?> type, String name) {}

      @Override
      public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof RestTemplate template) {
          interceptor.getObject().addTo(template);
        } else if (bean instanceof RestClient.Builder builder) {
          interceptor.getObject().addTo(builder);
        } else if (bean instanceof RestClient client) {
          return client.mutate().apply(interceptor.getObject()::addTo).build();
        }
        return bean;
      }
    };
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
  static class Servlet {
    @Bean
    @ConditionalOnMissingBean
    TrustedCallers vowTrustedCallers(VowProperties properties) {
      if (properties.trustedHeader() == null) {
        return request -> false;
      }

      var header = VowProperties.Header.parse("vow.trusted-header", properties.trustedHeader());
      return TrustedCallers.withHeader(header.name(), header.value());
    }

    @Bean
    VowFilter vowFilter(Vow vow, VowProperties properties, TrustedCallers trustedCallers) {
      return new VowFilter(vow, properties, trustedCallers);
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.web.client.RestTemplateCustomizer")
  static class SpringBoot3 {
    @Bean
    org.springframework.boot.web.client.RestTemplateCustomizer vowRestTemplateCustomizer(VowInterceptor interceptor) {
      return interceptor::addTo;
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.boot.restclient.RestTemplateCustomizer")
  static class SpringBoot4 {
    @Bean
    org.springframework.boot.restclient.RestTemplateCustomizer vowRestTemplateCustomizer(VowInterceptor interceptor) {
      return interceptor::addTo;
    }

    /** The clients of HTTP service groups do not come from the builder bean. */
    @Bean
    org.springframework.boot.restclient.RestClientCustomizer vowRestClientCustomizer(VowInterceptor interceptor) {
      return interceptor::addTo;
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "feign.Capability")
  static class Feign {
    private static final String TARGETER = "org.springframework.cloud.openfeign.Targeter";

    @Bean
    VowFeignCapability vowFeignCapability(Vow vow, VowInterceptor interceptor) {
      return new VowFeignCapability(vow, interceptor);
    }

    /** Spring Cloud creates each client with the one method of its Targeter, whose last argument is the target. */
    @Bean
    static BeanPostProcessor vowFeignClients(ObjectProvider<VowFeignCapability> capability) {
      MethodInterceptor guard = call -> {
        Object[] arguments = call.getArguments();
        return arguments.length > 0 && arguments[arguments.length - 1] instanceof feign.Target<?> target
            ? capability.getObject().createGuarded(target, call::proceed)
            : call.proceed();
      };

      return new BeanPostProcessor() {
        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
          if (Stream.of(ClassUtils.getAllInterfaces(bean)).noneMatch(type -> type.getName().equals(TARGETER))) {
            return bean;
          }

          var factory = new ProxyFactory(bean);
          factory.addAdvice(guard);
          return factory.getProxy();
        }
      };
    }
  }

  /** A reactive request is not bound to a thread, so it cannot take part. It must not commit alone either. */
  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.web.reactive.function.client.WebClient")
  static class Reactive {
    @Bean
    static BeanPostProcessor vowWebClients(ObjectProvider<Vow> vow) {
      ExchangeFilterFunction filter = rejectInTransaction(vow::getObject);
      return new BeanPostProcessor() {
        @Override
        public Object postProcessAfterInitialization(Object bean, String name) {
          if (bean instanceof WebClient.Builder builder) {
            builder.filters(filters -> filters.add(0, filter));
          }
          return bean instanceof WebClient client ? client.mutate().filters(filters -> filters.add(0, filter)).build()
                                                  : bean;
        }
      };
    }

    private static ExchangeFilterFunction rejectInTransaction(Supplier<Vow> vow) {
      return (request, next) -> {
        Transaction transaction = vow.get().current().orElse(null);
        if (transaction != null && transaction.includes(request.url())) {
          throw transaction.fail(
              Errors.BAD_OPTIONS.with("cannot call " + request.url().getHost() + " with WebClient in a transaction",
                  "use RestClient; call a third party with Vow.withoutTransaction()"));
        }
        return next.exchange(request);
      };
    }
  }
}
