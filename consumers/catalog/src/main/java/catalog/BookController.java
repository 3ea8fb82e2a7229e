package catalog;

import io.redislock.spring.boot.Locked;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RestController;
import reactor.core.publisher.Mono;

@RestController
class BookController {

    private final Books books;

    BookController(Books books) {
        this.books = books;
    }

    @GetMapping("/samples/{id}")
    @Cacheable("samples")
    public Book sample(@PathVariable long id) {
        return new Book(id, 1);
    }

    @PostMapping("/books/{id}/loans")
    @Locked(value = "'book:' + #id", waitAtMost = "0s")
    public Mono<Book> lend(@PathVariable long id) {
        return books.findById(id).flatMap(book -> books.save(new Book(id, book.copies() - 1)));
    }
}
