/** The servlet filter that joins transactions, and the integrations with HTTP clients that pass them on. */
package vow.spring.web;
