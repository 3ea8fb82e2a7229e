package io.redislock.spring.boot.shapes;

import io.redislock.spring.boot.Locked;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import org.reactivestreams.Publisher;
import org.springframework.core.annotation.AliasFor;
import org.springframework.data.r2dbc.repository.Query;
import org.springframework.data.repository.Repository;
import org.springframework.transaction.annotation.Transactional;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Where the annotation can stand in Java. Each concrete class and each repository here is a shape. */
class JavaShapesTest extends ShapesContract {

    // In the class

    public interface Job {

        Mono<String> run(long id, Body body);
    }

    public static class Plain {

        @Locked(Body.KEY) @Transactional
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class ProtectedMethod {

        @Locked(Body.KEY) @Transactional
        protected Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class PackagePrivateMethod {

        @Locked(Body.KEY) @Transactional
        Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class Implementation implements Job {

        @Override
        @Locked(Body.KEY) @Transactional
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static final class FinalClass implements Job {

        @Override
        @Locked(Body.KEY) @Transactional
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    @Refused
    public static class FinalMethod implements Job {

        @Override
        @Locked(Body.KEY) @Transactional
        public final Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public interface Publishing {

        Publisher<String> run(long id, Body body);
    }

    public static class MonoForAPublisher implements Publishing {

        @Override
        @Locked(Body.KEY) @Transactional
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class FluxForAPublisher implements Publishing {

        @Override
        @Locked(Body.KEY) @Transactional
        public Flux<String> run(long id, Body body) {
            return body.run().flux();
        }
    }

    // In a base class

    public abstract static class Base {

        @Locked(Body.KEY) @Transactional
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class Inherited extends Base {
    }

    public static class InheritedForAnInterface extends Base implements Job {
    }

    public static class Overridden extends Base {

        @Override
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    abstract static class HiddenBase {

        @Locked(Body.KEY) @Transactional
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class InheritedFromPackagePrivate extends HiddenBase {
    }

    public static class InheritedFromPackagePrivateForAnInterface extends HiddenBase implements Job {
    }

    // In an interface

    public interface LockedJob {

        @Locked(Body.KEY) @Transactional
        Mono<String> run(long id, Body body);
    }

    public static class FromInterface implements LockedJob {

        @Override
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class FromSecondInterface implements Job, LockedJob {

        @Override
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public interface RedeclaredJob extends LockedJob {

        @Override
        Mono<String> run(long id, Body body);
    }

    public static class FromSuperinterface implements RedeclaredJob {

        @Override
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public abstract static class UnrelatedBase {

        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class FromInterfaceOntoAnUnrelatedBase extends UnrelatedBase implements LockedJob {
    }

    public interface DefaultJob {

        @Locked(Body.KEY) @Transactional
        default Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class DefaultBody implements DefaultJob {
    }

    public static class DefaultBodyOverridden implements DefaultJob {

        @Override
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    // Generic

    public interface Handler<C> {

        Mono<String> run(C id, Body body);
    }

    public static class GenericImplementation implements Handler<Long> {

        @Override
        @Locked(Body.KEY) @Transactional
        public Mono<String> run(Long id, Body body) {
            return body.run();
        }
    }

    public interface LockedHandler<C> {

        @Locked(Body.KEY) @Transactional
        Mono<String> run(C id, Body body);
    }

    public static class FromGenericInterface implements LockedHandler<Long> {

        @Override
        public Mono<String> run(Long id, Body body) {
            return body.run();
        }
    }

    abstract static class GenericBase<C extends Number> implements Handler<C> {

        @Override
        @Locked(Body.KEY) @Transactional
        public Mono<String> run(C id, Body body) {
            return body.run();
        }
    }

    public static class InheritedFromGenericBase extends GenericBase<Long> {
    }

    public static class OverriddenFromGenericBase extends GenericBase<Long> {

        @Override
        public Mono<String> run(Long id, Body body) {
            return body.run();
        }
    }

    // Composed

    @Retention(RetentionPolicy.RUNTIME)
    @Locked(Body.KEY) @Transactional
    public @interface OrderLock {
    }

    @Retention(RetentionPolicy.RUNTIME)
    @Locked("'other'")
    public @interface OtherLock {
    }

    @Retention(RetentionPolicy.RUNTIME)
    @Locked @Transactional
    public @interface AliasedLock {

        @AliasFor(annotation = Locked.class, attribute = "value")
        String key();
    }

    public static class Composed implements Job {

        @Override
        @OrderLock
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class ComposedWithAnAlias implements Job {

        @Override
        @AliasedLock(key = Body.KEY)
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public interface ComposedJob {

        @OrderLock
        Mono<String> run(long id, Body body);
    }

    public static class ComposedInAnInterface implements ComposedJob {

        @Override
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    @Refused
    public static class FirstOfTwoComposed implements Job {

        @Override
        @OrderLock @OtherLock
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    @Refused
    public static class SecondOfTwoComposed implements Job {

        @Override
        @OtherLock @OrderLock
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    @Refused
    public static class ComposedBesideDirect implements Job {

        @Override
        @Locked("'other'") @OrderLock
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    public static class DirectOverridingComposed implements Job {

        @Override
        @OrderLock @Locked(value = Body.KEY, expiry = "5m")
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    @OrderLock
    public static class ComposedOnTheClassAndItsMethod implements Job {

        @Override
        @OrderLock
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    @Refused
    @OrderLock
    public static class ComposedOnTheClass implements Job {

        @Override
        public Mono<String> run(long id, Body body) {
            return body.run();
        }
    }

    // Spring Data

    public interface QueryMethod extends Repository<Order, Long> {

        @Locked(Body.KEY) @Transactional
        @Query("SELECT CAST(:id AS VARCHAR)")
        Mono<String> run(long id);
    }

    public interface RedeclaredCrudMethod extends Repository<Order, Long> {

        @Locked(Body.KEY) @Transactional
        Mono<Boolean> existsById(Long id);
    }

    public interface Queries<I> {

        @Locked(Body.KEY) @Transactional
        @Query("SELECT CAST(:id AS VARCHAR)")
        Mono<String> run(I id);
    }

    public interface InheritedQueryMethod extends Queries<Long>, Repository<Order, Long> {
    }

    public interface DefaultBodyInARepository extends DefaultJob, Repository<Order, Long> {
    }

    public interface FromFragmentInterface extends LockedJob, Repository<Order, Long> {

        class Custom extends UnrelatedBase implements LockedJob {
        }
    }

    public interface FromFragmentClass extends Job, Repository<Order, Long> {

        class Custom extends Implementation {
        }
    }
}
