package bank;

import com.zaxxer.hikari.HikariDataSource;
import java.util.Map;
import java.util.concurrent.Callable;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.stereotype.Component;

/** One database for each tenant, which a thread-local selects. */
@Component
class Tenants extends AbstractRoutingDataSource implements AutoCloseable {

    static final int POOL_SIZE = 10;
    private static final ThreadLocal<String> CURRENT = ThreadLocal.withInitial(() -> "default");

    Tenants(@Value("${bank.database}") String database) {
        setTargetDataSources(Map.of("default", open(database), "other", open(database + "-other")));
    }

    static <T> T asOtherTenant(Callable<T> code) throws Exception {
        CURRENT.set("other");
        try {
            return code.call();
        } finally {
            CURRENT.remove();
        }
    }

    @Override
    protected String determineCurrentLookupKey() {
        return CURRENT.get();
    }

    @Override
    public void close() {
        getResolvedDataSources().values().forEach(pool -> ((HikariDataSource) pool).close());
    }

    private static DataSource open(String database) {
        var pool = new HikariDataSource();
        pool.setJdbcUrl("jdbc:h2:mem:" + database);
        pool.setMaximumPoolSize(POOL_SIZE);
        new JdbcTemplate(pool).execute("CREATE TABLE IF NOT EXISTS account (id BIGINT PRIMARY KEY, balance BIGINT)");
        return pool;
    }
}
