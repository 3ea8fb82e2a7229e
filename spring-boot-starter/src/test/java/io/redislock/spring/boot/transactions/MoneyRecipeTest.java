package io.redislock.spring.boot.transactions;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.spring.boot.support.DatabaseRecipe;
import io.redislock.spring.boot.support.Outcome;
import io.redislock.spring.boot.support.Recipe;
import io.redislock.spring.boot.support.RecipeTrial;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.context.ApplicationContext;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.dao.DuplicateKeyException;
import org.springframework.r2dbc.core.DatabaseClient;
import reactor.core.publisher.Mono;

/** Takes the transfer of the page about money through each event, between its debit and its credit. */
@Tag("slow")
@Tag("versions")
class MoneyRecipeTest {

    /** The insert, and three statements for the debit. */
    private static final int STATEMENTS_BEFORE_CREDIT = 4;

    static Stream<Arguments> cases() {
        return Recipe.cases(Transfer::new);
    }

    @ParameterizedTest(name = "{1}")
    @MethodSource("cases")
    void transferIsBookedCompletelyOrNotAtAllAndAtMostOnce(Recipe recipe, Outcome outcome) throws IOException {
        RecipeTrial.assertOutcome(recipe, outcome);
    }

    private static final class Transfer extends DatabaseRecipe {

        private final AtomicInteger statements = new AtomicInteger();

        Transfer() {
            super("account", "account:a", "account:b");
            execute("INSERT INTO account (id, balance) VALUES ('a', 100), ('b', 0)");
            expectAtYourOwnCancel(Outcome.Work.FINISHES);
        }

        @Override
        public void register(GenericApplicationContext beans) {
            super.register(beans);
            DatabaseClient pausing = DatabaseClient.builder().connectionFactory(connections).executeFunction(
                    statement -> (statements.getAndIncrement() == STATEMENTS_BEFORE_CREDIT ? step.run() : Mono.empty())
                            .thenMany(Mono.fromSupplier(statement::execute).flatMapMany(results -> results))).build();
            beans.registerBean(Transfers.Ledger.class, () -> new Transfers.Ledger(pausing));
            beans.registerBean(Transfers.class);
        }

        @Override
        public Mono<?> call(ApplicationContext instance) {
            return begin(instance).onErrorComplete(DuplicateKeyException.class);
        }

        @Override
        public Mono<?> begin(ApplicationContext instance) {
            return instance.getBean(Transfers.class).transfer("first", "a", "b", 30);
        }

        @Override
        public boolean isIdempotent() {
            return true;
        }

        @Override
        public long writes(ApplicationContext instance) {
            long transfers = number("SELECT COUNT(*) FROM transfer");
            assertThat(number("SELECT balance FROM account WHERE id = 'a'")).isEqualTo(100 - 30 * transfers);
            assertThat(number("SELECT balance FROM account WHERE id = 'b'")).isEqualTo(30 * transfers);
            return transfers;
        }
    }
}
