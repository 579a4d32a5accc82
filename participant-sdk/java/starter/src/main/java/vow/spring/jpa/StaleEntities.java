package vow.spring.jpa;

import jakarta.persistence.EntityManagerFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.hibernate.engine.spi.EntityEntry;
import org.hibernate.engine.spi.SessionImplementor;
import org.hibernate.engine.spi.Status;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import vow.internal.Errors;
import vow.spring.VowTransactionManager;

/**
 * Reloads the caller's copies of the entities that a try has loaded too. A try has a persistence context of its own, and
 * Hibernate updates whole rows. A later change to the caller's copy would therefore erase the work of the try.
 */
final class StaleEntities implements VowTransactionManager.TryObserver {
  private final EntityManagerFactory factory;
  private final SessionImplementor caller; // null if the caller has not used JPA
  private final List<Object> stale = new ArrayList<>();
  private final List<Object> removed = new ArrayList<>();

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
      EntityEntry entry = loaded.getValue();
      Object copy = caller.getPersistenceContext().getEntity(caller.generateEntityKey(entry.getId(), entry.getPersister()));
      if (copy == null) {
        continue;
      }

      if (hasChanges(copy)) {
        throw Errors.BAD_OPTIONS.with(
            "a try has loaded " + entry.getEntityName() + " " + entry.getId() + ", which its caller has changed",
            "change that entity only in the action, or only after it");
      }
      (entry.getStatus() == Status.DELETED ? removed : stale).add(copy);
    }
  }

  @Override
  public void afterCommit() {
    stale.forEach(entity -> caller.refresh(entity));
    removed.forEach(entity -> caller.detach(entity));
  }

  private boolean hasChanges(Object entity) {
    EntityEntry entry = caller.getPersistenceContext().getEntry(entity);
    if (entry.getStatus() != Status.MANAGED) {
      return entry.getStatus() != Status.READ_ONLY;
    }

    Object[] current = entry.getPersister().getValues(entity);
    return entry.getPersister().findDirty(current, entry.getLoadedState(), entity, caller) != null;
  }

  private SessionImplementor currentSession() {
    return factory != null && TransactionSynchronizationManager.getResource(factory) instanceof EntityManagerHolder holder
        ? holder.getEntityManager().unwrap(SessionImplementor.class)
        : null;
  }
}
