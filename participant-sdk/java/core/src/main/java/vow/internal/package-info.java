/** The errors, the names of the protocol, and the client of the coordinator. Applications must not use this package. */
package vow.internal;
