/** The SDK's statements for each database. Applications must not use this package. */
package vow.database;
