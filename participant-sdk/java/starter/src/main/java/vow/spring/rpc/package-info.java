/** Transactions over gRPC and Dubbo. */
package vow.spring.rpc;
