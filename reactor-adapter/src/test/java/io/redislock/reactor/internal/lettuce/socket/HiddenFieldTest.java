package io.redislock.reactor.internal.lettuce.socket;

import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

import static org.assertj.core.api.Assertions.assertThat;

class HiddenFieldTest {

    private static final String KEPT =
            "/META-INF/native-image/io.redislock/reactive-redis-lock-reactor/reflect-config.json";

    @ParameterizedTest
    @EnumSource
    void lettuceHasTheField(HiddenField hidden) {
        assertThat(hidden.type).hasDeclaredFields(hidden.field);
    }

    @Test
    void nativeImagesKeepTheseFields() throws Exception {
        try (InputStream in = HiddenField.class.getResourceAsStream(KEPT)) {
            String file = new String(in.readAllBytes(), StandardCharsets.UTF_8);
            List<String> names = Pattern.compile("\"name\": \"(.+?)\"").matcher(file).results()
                    .map(name -> name.group(1)).toList();

            assertThat(names).containsExactlyElementsOf(Arrays.stream(HiddenField.values())
                    .flatMap(hidden -> Stream.of(hidden.type.getName(), hidden.field)).toList());
        }
    }
}
