/** Distributed transactions, messages and sagas for JDBC applications. Start with {@link vow.Vow}. */
package vow;
