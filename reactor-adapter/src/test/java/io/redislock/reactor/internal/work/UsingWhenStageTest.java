package io.redislock.reactor.internal.work;

import io.redislock.reactor.support.LoggedLines;
import io.redislock.testsupport.MdcHook;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.junit.jupiter.api.Test;

import static org.assertj.core.api.Assertions.assertThat;

class UsingWhenStageTest {

    private static final String KEPT =
            "/META-INF/native-image/io.redislock/reactive-redis-lock-reactor/using-when/reflect-config.json";

    @Test
    void nativeImagesKeepItsFields() throws IOException {
        try (InputStream in = UsingWhenStage.class.getResourceAsStream(KEPT)) {
            String file = new String(in.readAllBytes(), StandardCharsets.UTF_8);

            for (Field field : List.of(UsingWhenStage.WORK_SUBSCRIBER, UsingWhenStage.CLEAN_UP_KIND)) {
                assertThat(file).contains("{\"name\": \"%s\", \"fields\": [{\"name\": \"%s\"}]}"
                        .formatted(field.getDeclaringClass().getName(), field.getName()));
            }
        }
    }

    @Test
    void startupCheckPassesAlsoUnderAHook() {
        try (LoggedLines log = new LoggedLines()) {
            ReactorUsingWhen.checkDetection();
            MdcHook hook = new MdcHook();
            try (hook) {
                ReactorUsingWhen.checkDetection();
            }

            assertThat(log.with("usingWhen")).isEmpty();
        }
    }
}
