package io.redislock.service;

import io.redislock.testsupport.PostgresServer;
import java.io.IOException;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;

/** A throwaway PostgreSQL server on loopback, which the instances share. Unlike H2's driver, its does not block. */
final class Database {

    private final PostgresServer server = new PostgresServer();
    private final Connection connection;

    Database() throws IOException, SQLException {
        server.start("-F");
        connection = DriverManager.getConnection(server.jdbcUrl());
    }

    String r2dbcUrl() {
        return server.r2dbcUrl();
    }

    /** Leaves only these tables, and the one in which the service records what it does. */
    void reset(List<String> tables) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            statement.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public");
            statement.execute("CREATE TABLE event (id SERIAL, kind TEXT, subject TEXT)");
            for (String table : tables) {
                statement.execute(table);
            }
        }
    }

    /** The subjects of the events of a kind, oldest first. */
    List<String> events(String kind) {
        return column("SELECT subject FROM event WHERE kind = '" + kind + "' ORDER BY id");
    }

    List<String> column(String query) {
        try (Statement statement = connection.createStatement(); ResultSet rows = statement.executeQuery(query)) {
            List<String> values = new ArrayList<>();
            while (rows.next()) {
                values.add(rows.getString(1));
            }
            return values;
        } catch (SQLException failure) {
            throw new IllegalStateException(query, failure);
        }
    }

    void stop() throws IOException {
        server.close();
    }
}
