package io.redislock.spring.boot.shapes;

import org.springframework.data.annotation.Id;
import org.springframework.data.relational.core.mapping.Table;

/** The entity of the repositories, mapped to a table that every H2 database has. */
@Table(schema = "INFORMATION_SCHEMA", name = "SESSIONS")
public record Order(@Id Long sessionId) {
}
