package vow.tests;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.tools.JavaCompiler;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The examples in the Javadoc compile. One that starts with an annotation declares members. */
class JavadocTest {
  private static final Pattern EXAMPLE = Pattern.compile("<pre>\\{@code\n(.*?)\\}</pre>", Pattern.DOTALL);

  /** The names that an example may use without declaring them. */
  private static final String CONTEXT = """
      import feign.Feign;
      import java.io.*;
      import java.net.URI;
      import java.net.http.*;
      import java.net.http.HttpRequest.BodyPublishers;
      import java.net.http.HttpResponse.BodyHandlers;
      import java.nio.file.*;
      import java.sql.Connection;
      import java.sql.SQLException;
      import java.time.Duration;
      import java.util.*;
      import java.util.concurrent.*;
      import javax.sql.DataSource;
      import org.junit.jupiter.api.extension.RegisterExtension;
      import org.springframework.context.annotation.Bean;
      import org.springframework.jdbc.core.JdbcTemplate;
      import org.springframework.web.client.*;
      import vow.*;
      import vow.junit.*;
      import vow.spring.*;
      import vow.spring.rpc.VowGrpc;
      import vow.spring.web.*;

      abstract class Context {
        interface Payments {}

        Vow vow;
        DataSource ordersPool, stockPool;
        Resource orders, stock;
        JdbcTemplate jdbc;
        RestClient restClient;
        HttpClient httpClient;
        Exchange exchange;
        VowInterceptor vowInterceptor;
        VowGrpc vowGrpc;
        VowFeignCapability vowFeignCapability;
        String messageId, sagaId;

        abstract long insertOrder(DataSource orders) throws SQLException;

        abstract void reserveItem(DataSource stock) throws SQLException;
      }
      """;

  @Test
  void examplesCompile(@TempDir Path directory) throws IOException {
    var source = new StringBuilder(CONTEXT);
    List<String> examples = findExamples();
    for (int number = 0; number < examples.size(); number++) {
      String example = examples.get(number);
      String members = example.startsWith("@") ? example : "void run() throws Exception {\n" + example + "}";
      source.append("abstract class Example%d extends Context {\n%s\n}\n".formatted(number, members));
    }
    Path file = Files.writeString(directory.resolve("Context.java"), source);

    JavaCompiler compiler = ToolProvider.getSystemJavaCompiler();
    var errors = new StringWriter();
    try (var files = compiler.getStandardFileManager(null, null, null)) {
      var task = compiler.getTask(errors, files, null, List.of("-proc:none"), null, files.getJavaFileObjects(file));
      assertThat(task.call()).withFailMessage(errors::toString).isTrue();
    }
    assertThat(examples).isNotEmpty();
  }

  private static List<String> findExamples() throws IOException {
    List<String> examples = new ArrayList<>();
    for (String module : List.of("core", "starter", "junit")) {
      try (Stream<Path> files = Files.walk(Path.of("..", module, "src/main/java"))) {
        for (Path file : files.filter(Files::isRegularFile).toList()) {
          for (Matcher block = EXAMPLE.matcher(Files.readString(file)); block.find();) {
            examples.add(block.group(1).replaceAll("(?m)^ *\\* ?", ""));
          }
        }
      }
    }
    return examples;
  }
}
