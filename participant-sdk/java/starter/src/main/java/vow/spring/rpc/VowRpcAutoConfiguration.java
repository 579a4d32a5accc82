package vow.spring.rpc;

import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import vow.Vow;
import vow.spring.EscapeGuard;
import vow.spring.VowAutoConfiguration;
import vow.spring.VowProperties;

/** Provides the beans for gRPC and Dubbo. */
@AutoConfiguration(after = VowAutoConfiguration.class)
@ConditionalOnBean(Vow.class)
public class VowRpcAutoConfiguration {
  @Bean
  RpcBeans vowRpcBeans(Vow vow, EscapeGuard guard, VowProperties properties) {
    String header = properties.trustedHeader();
    return new RpcBeans(vow, guard, header == null ? null : VowProperties.Header.parse("vow.trusted-header", header));
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "io.grpc.ClientInterceptor")
  static class Grpc {
    @Bean
    VowGrpc vowGrpc(RpcBeans beans) {
      return new VowGrpc(beans.vow(), beans.guard(), beans.trustedHeader());
    }
  }
}
