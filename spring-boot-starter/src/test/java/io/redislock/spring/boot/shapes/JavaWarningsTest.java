package io.redislock.spring.boot.shapes;

import io.redislock.spring.boot.Locked;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import org.junit.jupiter.api.Tag;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.context.annotation.Lazy;
import org.springframework.http.ResponseEntity;
import org.springframework.web.reactive.function.server.ServerResponse;
import reactor.core.publisher.Mono;

/** Java that compiles and yet would run unlocked, each followed by its correct twins. */
@Tag("slow")
@Tag("versions")
class JavaWarningsTest extends WarningsContract {

    public abstract static class Payments {

        @Locked(Body.KEY)
        public Mono<String> pay(long id, Body body) {
            return body.run();
        }

        @Locked("'order:' + #call.id")
        public Mono<String> settle(Call call) {
            return call.body().run();
        }
    }

    @Retention(RetentionPolicy.RUNTIME)
    @interface Checked {
    }

    public interface Call {

        long getId();

        Body body();
    }

    static Mono<Call> call(long id, Body body) {
        return Mono.just(new Call() {

            @Override
            public long getId() {
                return id;
            }

            @Override
            public Body body() {
                return body;
            }
        });
    }

    @Unlocked(Unlocked.SELF_CALL)
    public static class Direct extends Payments {

        public Mono<String> run(long id, Body body) {
            return pay(id, body);
        }
    }

    public static class DirectOnTheProxy extends Payments {

        @Autowired @Lazy
        private DirectOnTheProxy self;

        public Mono<String> run(long id, Body body) {
            return self.pay(id, body);
        }
    }

    public static class DirectUnderTheSameKey extends Payments {

        @Locked("'order:'+#id")
        public Mono<String> run(long id, Body body) {
            return pay(id, body);
        }
    }

    @Unlocked(Unlocked.SELF_CALL)
    public static class DirectUnderAnotherKey extends Payments {

        @Locked("'customer:' + #id")
        public Mono<String> run(long id, Body body) {
            return pay(id, body);
        }
    }

    public static class DirectUnderSeveralKeys extends Payments {

        @Locked(keys = {"'customer'", "'order:' + #id"})
        public Mono<String> run(long id, Body body) {
            return pay(id, body);
        }
    }

    @Unlocked(Unlocked.SELF_CALL)
    public static class DirectUnderAnotherArgument extends Payments {

        @Locked("'order:' + #from.length()")
        public Mono<String> run(String from, long id, Body body) {
            return pay(id, body);
        }
    }

    @Unlocked(Unlocked.SELF_CALL)
    public static class MethodReference extends Payments {

        public Mono<String> run(long id, Body body) {
            return call(id, body).flatMap(this::settle);
        }
    }

    public static class MethodReferenceOnTheProxy extends Payments {

        @Autowired @Lazy
        private MethodReferenceOnTheProxy self;

        public Mono<String> run(long id, Body body) {
            return call(id, body).flatMap(self::settle);
        }
    }

    public static class UnboundMethodReference extends Payments {

        @Autowired @Lazy
        private UnboundMethodReference self;

        public Mono<String> run(long id, Body body) {
            BiFunction<Payments, Call, Mono<String>> settling = Payments::settle;
            return call(id, body).flatMap(call -> settling.apply(self, call));
        }
    }

    @Unlocked(Unlocked.SELF_CALL)
    public static class Lambda extends Payments {

        public Mono<String> run(long id, Body body) {
            return Mono.just(1.5).flatMap(rate -> Mono.defer(() -> pay(rate * 2 > id ? -id : id, body)));
        }
    }

    public static class LambdaOnTheProxy extends Payments {

        @Autowired @Lazy
        private LambdaOnTheProxy self;

        public Mono<String> run(long id, Body body) {
            return Mono.just(1.5).flatMap(rate -> self.pay(rate * 2 > id ? hashCode() : id, body));
        }
    }

    public static class LambdaUnderTheSameKey extends Payments {

        @Locked(Body.KEY)
        public Mono<String> run(long id, Body body) {
            return Mono.defer(() -> pay(id, body));
        }
    }

    @Unlocked(Unlocked.SELF_CALL)
    public static class PrivateMethod extends Payments {

        private Mono<String> helper(long id, Body body) {
            return pay(id, body);
        }

        public Mono<String> run(long id, Body body) {
            return helper(id, body);
        }
    }

    public static class PrivateMethodUnderTheSameKey extends Payments {

        @Checked
        private Mono<String> helper(long id, Body body) {
            return pay(id, body);
        }

        @Locked(Body.KEY)
        public Mono<String> run(long id, Body body) {
            return helper(id, body);
        }
    }

    @Unlocked(Unlocked.SELF_CALL)
    public static class AnonymousClass extends Payments {

        public Mono<String> run(long id, Body body) {
            return Mono.defer(new Supplier<Mono<String>>() {

                @Override
                public Mono<String> get() {
                    return pay(id, body);
                }
            });
        }
    }

    public static class AnonymousClassOnTheProxy extends Payments {

        @Autowired @Lazy
        private AnonymousClassOnTheProxy self;

        public Mono<String> run(long id, Body body) {
            return Mono.defer(new Supplier<Mono<String>>() {

                @Override
                public Mono<String> get() {
                    return self.pay(id, body);
                }
            });
        }
    }

    @Unlocked(Unlocked.SELF_CALL)
    public static class LocalVariable extends Payments {

        public Mono<String> run(long id, Body body) {
            Payments target = this;
            long[] ids = {id << 1, id};
            try {
                return target.pay(switch (ids.length) {
                    case 2 -> ids[1]++;
                    default -> 0L;
                }, body);
            } catch (IllegalStateException failed) {
                return Mono.error(failed);
            }
        }
    }

    public static class LocalVariableWithTheProxy extends Payments {

        @Autowired @Lazy
        private LocalVariableWithTheProxy self;

        public Mono<String> run(long id, Body body) {
            Payments target = self;
            long[] ids = {id << 1, id};
            try {
                return target.pay(switch (ids.length) {
                    case 2 -> ids[1]++;
                    default -> 0L;
                }, body);
            } catch (IllegalStateException failed) {
                return Mono.error(failed);
            }
        }
    }

    @Unlocked("")
    public static class Intended {

        @Locked(value = Body.KEY, suppressWarnings = "self-call")
        public Mono<String> pay(long id, Body body) {
            return body.run();
        }

        public Mono<String> run(long id, Body body) {
            return pay(id, body);
        }
    }

    public abstract static class Base {

        @Locked(Body.KEY)
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class SuperCall extends Base {

        @Override
        public Mono<String> run(long id, Body body) {
            return Mono.defer(() -> super.run(id, body));
        }
    }

    @Unlocked(Unlocked.LATE_BODY)
    public static class FunctionalBody {

        @Locked(Body.KEY)
        public Mono<ServerResponse> run(long id, Body body) {
            return ServerResponse.ok().body(Mono.defer(body::run), String.class);
        }
    }

    public static class FunctionalBodyValue {

        @Locked(Body.KEY)
        public Mono<ServerResponse> run(long id, Body body) {
            return body.run().flatMap(ServerResponse.ok()::bodyValue);
        }
    }

    public static class FunctionalBodyThatIsDone {

        @Locked(Body.KEY)
        public Mono<ServerResponse> run(long id, Body body) {
            return body.run().flatMap(done -> ServerResponse.ok().body(Mono.just(done), String.class));
        }
    }

    @Unlocked("")
    public static class FunctionalBodyIntended {

        @Locked(value = Body.KEY, suppressWarnings = "late-body")
        public Mono<ServerResponse> run(long id, Body body) {
            return ServerResponse.ok().body(Mono.defer(body::run), String.class);
        }
    }

    @Unlocked(Unlocked.LATE_BODY)
    public static class UntypedEntity {

        @Locked(Body.KEY)
        public Mono<ResponseEntity<?>> run(long id, Body body) {
            return Mono.just(ResponseEntity.ok(Mono.defer(body::run)));
        }
    }

    public static class UntypedEntityWithAValue {

        @Locked(Body.KEY)
        public Mono<ResponseEntity<?>> run(long id, Body body) {
            return body.run().map(ResponseEntity::ok);
        }
    }

    @Unlocked(Unlocked.PUBLISHER_IN_THE_KEY)
    public static class PublisherInTheKey {

        @Locked(Body.KEY)
        public Mono<String> run(Mono<Long> id, Body body) {
            return body.run();
        }
    }

    public static class BracesInTheKey {

        @Locked("'order:' + {#id}")
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class BracesInOneOfTheKeys {

        @Locked(keys = "'order:' + {#id}")
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }
}
