package shop;

import io.smallrye.mutiny.Uni;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.RequestOptions;
import io.vertx.mutiny.core.Vertx;
import io.vertx.mutiny.core.buffer.Buffer;
import io.vertx.mutiny.core.http.HttpClient;
import io.vertx.mutiny.core.http.HttpClientResponse;
import jakarta.inject.Singleton;
import org.eclipse.microprofile.config.inject.ConfigProperty;

@Singleton
class Bank {

    private final HttpClient client;
    private final String url;

    Bank(Vertx vertx, @ConfigProperty(name = "bank.url") String url) {
        this.client = vertx.createHttpClient();
        this.url = url;
    }

    /** Emits the receipt. Every call charges, even for the same order. */
    Uni<String> charge(String order) {
        return client.request(new RequestOptions().setMethod(HttpMethod.POST).setAbsoluteURI(url + "/" + order))
                .chain(request -> request.send().chain(HttpClientResponse::body))
                .map(Buffer::toString);
    }
}
