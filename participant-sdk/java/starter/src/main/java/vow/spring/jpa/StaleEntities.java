package vow.spring.jpa;

import jakarta.persistence.EntityManagerFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.hibernate.LockMode;
import org.hibernate.bytecode.enhance.spi.LazyPropertyInitializer;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.EntityKey;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.Status;
import org.hibernate.persister.entity.EntityPersister;
import org.hibernate.type.Type;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import vow.internal.Errors;
import vow.spring.VowTransactionManager;

/**
 * Copies the changes of a try to its caller's entities. A try has a persistence context of its own, and Hibernate updates
 * whole rows. A later change to the caller's copy would therefore erase the work of the try.
 *
 * <p>A refresh would instead discard the caller's pending changes to collections and cascaded entities.
 */
final class StaleEntities implements VowTransactionManager.TryObserver {
  /** The two objects for one row. */
  private record Pair(Object ofTry, Object ofCaller) {}

  private final EntityManagerFactory factory;
  private final SessionImplementor caller; // null if the caller has not used JPA
  private final List<Pair> pairs = new ArrayList<>();

  StaleEntities(EntityManagerFactory factory) {
    this.factory = factory;
    this.caller = currentSession();
  }

  @Override
  public void beforeCommit() {
    SessionImplementor own = caller == null ? null : currentSession();
    if (own == null) {
      return;
    }

    for (Map.Entry<Object, EntityEntry> loaded : own.getPersistenceContext().reentrantSafeEntityEntries()) {
      EntityKey key = caller.generateEntityKey(loaded.getValue().getId(), loaded.getValue().getPersister());
      Object copy = caller.getPersistenceContext().getEntity(key);
      if (copy != null && couldOverwrite(entryOf(copy))) {
        pairs.add(new Pair(loaded.getKey(), copy));
      }
    }
  }

  /** The flush of the try may still change its entities, so this follows it. */
  @Override
  public void afterCommit() {
    pairs.forEach(this::copyChanges);
  }

  /** A version makes Hibernate reject a stale write. A row that the caller has written is locked against the try. */
  private static boolean couldOverwrite(EntityEntry entry) {
    boolean isProtected = entry.getPersister().isVersioned() || entry.getLockMode() == LockMode.WRITE;
    return entry.getStatus() == Status.MANAGED && !isProtected;
  }

  private void copyChanges(Pair pair) {
    EntityEntry entry = entryOf(pair.ofCaller());
    EntityPersister persister = entry.getPersister();
    Object[] loaded = entry.getLoadedState();

    for (int index = 0; index < loaded.length; index++) {
      Type type = persister.getPropertyTypes()[index];
      Object value = persister.getValue(pair.ofTry(), index);
      boolean isInRow = !type.isCollectionType() && loaded[index] != LazyPropertyInitializer.UNFETCHED_PROPERTY;
      if (!isInRow || !type.isDirty(loaded[index], value, caller)) {
        continue;
      }

      // The try's associated entity belongs to its own persistence context.
      if (type.isAssociationType() || type.isDirty(loaded[index], persister.getValue(pair.ofCaller(), index), caller)) {
        String property = entry.getEntityName() + "." + persister.getPropertyNames()[index];
        throw Errors.BAD_OPTIONS.with("a try has changed " + property + ", which its caller's entity would overwrite",
            "load and change that entity only after the try");
      }

      persister.setValue(pair.ofCaller(), index, value);
      loaded[index] = type.deepCopy(value, caller.getFactory());
    }
  }

  private EntityEntry entryOf(Object entity) {
    return caller.getPersistenceContext().getEntry(entity);
  }

  private SessionImplementor currentSession() {
    return factory != null && TransactionSynchronizationManager.getResource(factory) instanceof EntityManagerHolder holder
        ? holder.getEntityManager().unwrap(SessionImplementor.class)
        : null;
  }
}
