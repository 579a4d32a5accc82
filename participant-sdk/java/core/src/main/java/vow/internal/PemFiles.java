package vow.internal;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/** TLS settings in files, each of which may be null. Each connection reads them, so a renewal needs no restart. */
public record PemFiles(Path caFile, Path certFile, Path keyFile) implements Supplier<SSLContext> {
  private static final Pattern PKCS8 = Pattern.compile("-----BEGIN PRIVATE KEY-----([^-]+)-----END");

  @Override
  public SSLContext get() {
    try {
      SSLContext context = SSLContext.getInstance("TLS");
      context.init(keyManagers(), trustManagers(), null);
      return context;
    } catch (IOException | GeneralSecurityException error) {
      throw Errors.BAD_OPTIONS.with(
          "cannot load the files for TLS: " + error, "check the CA file, the certificate and its key");
    }
  }

  private TrustManager[] trustManagers() throws IOException, GeneralSecurityException {
    if (caFile == null) {
      return null; // the JVM's authorities
    }

    KeyStore store = emptyStore();
    for (Certificate authority : readCertificates(caFile)) {
      store.setCertificateEntry("authority-" + store.size(), authority);
    }

    var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init(store);
    return factory.getTrustManagers();
  }

  private KeyManager[] keyManagers() throws IOException, GeneralSecurityException {
    if (certFile == null && keyFile == null) {
      return null;
    }
    if (certFile == null || keyFile == null) {
      throw new IOException("a client certificate needs both a certificate file and a key file");
    }

    Certificate[] chain = readCertificates(certFile);
    KeyStore store = emptyStore();
    store.setKeyEntry("client", readKey(chain[0].getPublicKey().getAlgorithm()), new char[0], chain);

    var factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    factory.init(store, new char[0]);
    return factory.getKeyManagers();
  }

  private PrivateKey readKey(String algorithm) throws IOException, GeneralSecurityException {
    Matcher match = PKCS8.matcher(Files.readString(keyFile));
    if (!match.find()) {
      throw new IOException(keyFile + " has no unencrypted PKCS#8 key; convert it with `openssl pkey`");
    }

    byte[] key = Base64.getMimeDecoder().decode(match.group(1));
    return KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(key));
  }

  private static Certificate[] readCertificates(Path file) throws IOException, GeneralSecurityException {
    try (InputStream input = Files.newInputStream(file)) {
      var certificates = CertificateFactory.getInstance("X.509").generateCertificates(input);
      if (certificates.isEmpty()) {
        throw new IOException(file + " has no certificate");
      }
      return certificates.toArray(Certificate[]::new);
    }
  }

  private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
    // A PKCS#12 store would spend milliseconds on encrypting a key that never leaves the memory.
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }
}
