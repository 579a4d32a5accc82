/** Vow for Spring Boot. Start with {@link vow.spring.VowTransactional} and {@link vow.spring.VowProperties}. */
package vow.spring;
