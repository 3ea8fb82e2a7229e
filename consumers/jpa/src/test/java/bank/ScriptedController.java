package bank;

import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;

/** Runs a test's code as the handler of a request. */
@RestController
class ScriptedController {

    private final Map<UUID, Callable<?>> handlers = new ConcurrentHashMap<>();

    /** Returns the path of the handler. */
    String register(Callable<?> handler) {
        UUID id = UUID.randomUUID();
        handlers.put(id, handler);
        return "/scripts/" + id;
    }

    @PostMapping("/scripts/{id}")
    String handle(@PathVariable UUID id) throws Exception {
        return String.valueOf(handlers.remove(id).call());
    }
}
