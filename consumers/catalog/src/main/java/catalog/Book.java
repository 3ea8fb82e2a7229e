package catalog;

import org.springframework.data.annotation.Id;

/** Beside Spring Data Redis, its repository would need {@code @Table} here, and its cache {@code Serializable}. */
record Book(@Id Long id, int copies) {
}
