package vow.spring.rpc;

import vow.Vow;
import vow.spring.EscapeGuard;
import vow.spring.VowProperties;

/**
 * The beans that the filters for Dubbo need. Dubbo creates those itself, and injects this bean.
 *
 * @param trustedHeader null if no caller is trusted
 * @hidden
 */
public record RpcBeans(Vow vow, EscapeGuard guard, VowProperties.Header trustedHeader) {}
