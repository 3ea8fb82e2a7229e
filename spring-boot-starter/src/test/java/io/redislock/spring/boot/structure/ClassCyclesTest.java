package io.redislock.spring.boot.structure;

import static org.assertj.core.api.Assertions.assertThat;

import io.redislock.testsupport.ClassCycles;
import org.junit.jupiter.api.Test;

class ClassCyclesTest {

    @Test
    void noCycleHasMoreThanThreeClasses() {
        assertThat(ClassCycles.ofThisModule()).allSatisfy(cycle -> assertThat(cycle).hasSizeLessThanOrEqualTo(3));
    }
}
