package vow.tests;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity
public class Item {
  @Id String name;
  int quantity;

  protected Item() {}

  Item(String name) {
    this.name = name;
  }
}
