package reports;

import io.redislock.reactor.RedisLock;
import io.redislock.spring.boot.Locked;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

@RestController
class ReportController {

    @PostMapping("/reports/{id}")
    @Locked(value = "'report:' + #id", waitAtMost = "0s", finishOnCancel = true)
    public Mono<String> build(@PathVariable long id) {
        return RedisLock.current().map(RedisLock::key);
    }
}
