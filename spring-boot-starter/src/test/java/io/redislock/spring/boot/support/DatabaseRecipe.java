package io.redislock.spring.boot.support;

import static io.redislock.testsupport.Await.PATIENCE;

import io.r2dbc.spi.ConnectionFactories;
import io.r2dbc.spi.ConnectionFactory;
import io.redislock.testsupport.Documentation;
import java.util.UUID;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.r2dbc.connection.R2dbcTransactionManager;
import org.springframework.r2dbc.core.DatabaseClient;

/** A recipe with R2DBC transactions, on an H2 database that has the manual's tables. */
public abstract class DatabaseRecipe extends Recipe {

    public final ConnectionFactory connections =
            ConnectionFactories.get("r2dbc:h2:mem:///" + UUID.randomUUID() + "?options=DB_CLOSE_DELAY=-1");
    public final DatabaseClient database = DatabaseClient.create(connections);

    protected DatabaseRecipe(String table, String... keys) {
        super(keys);
        Documentation.blocks("sql").stream().filter(block -> block.contains("TABLE " + table)).findFirst()
                .orElseThrow().lines().forEach(this::execute);
    }

    @Override
    public void register(GenericApplicationContext beans) {
        beans.registerBean(R2dbcTransactionManager.class, () -> new R2dbcTransactionManager(connections));
    }

    protected final void execute(String sql) {
        database.sql(sql).then().block(PATIENCE);
    }

    protected final long number(String query) {
        return database.sql(query).mapValue(Long.class).one().block(PATIENCE);
    }
}
