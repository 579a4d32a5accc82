package vow.spring;

import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.util.ReflectionUtils;

/** A bounded, breadth-first search for an entity of JPA among the objects that a value refers to. */
final class EntitySearch {
  private static final int MAX_DEPTH = 4;
  private static final int MAX_ELEMENTS = 16; // of each collection

  private EntitySearch() {}

  static boolean findsEntity(Object[] values) {
    Set<Object> seen = Collections.newSetFromMap(new IdentityHashMap<>());
    List<Object> level = Arrays.asList(values);

    for (int depth = 0; depth < MAX_DEPTH; depth++) {
      level = level.stream().filter(Objects::nonNull).filter(seen::add).toList();
      if (level.stream().map(Object::getClass).distinct().anyMatch(EntitySearch::isEntity)) {
        return true;
      }
      level = level.stream().flatMap(EntitySearch::partsOf).toList();
    }
    return false;
  }

  private static boolean isEntity(Class<?> type) {
    return MergedAnnotations.from(type, SearchStrategy.SUPERCLASS).isPresent("jakarta.persistence.Entity");
  }

  private static Stream<Object> partsOf(Object value) {
    if (value instanceof Object[] array) {
      return Arrays.stream(array).limit(MAX_ELEMENTS);
    }

    // Only the JDK's own containers are safe to read; a lazy collection would query the database.
    if (value.getClass().getName().startsWith("java.")) {
      return Arrays.stream(elementsOf(value).toArray()).limit(MAX_ELEMENTS);
    }

    Stream.Builder<Object> fields = Stream.builder();
    ReflectionUtils.doWithFields(value.getClass(), field -> fields.add(field.get(value)),
        field -> !Modifier.isStatic(field.getModifiers()) && field.trySetAccessible());
    return fields.build();
  }

  private static Collection<?> elementsOf(Object container) {
    if (container instanceof Map<?, ?> map) {
      return map.values();
    }
    if (container instanceof Optional<?> optional) {
      return optional.stream().toList();
    }
    return container instanceof Collection<?> collection ? collection : List.of();
  }
}
