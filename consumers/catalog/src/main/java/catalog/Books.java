package catalog;

import org.springframework.data.repository.reactive.ReactiveCrudRepository;

interface Books extends ReactiveCrudRepository<Book, Long> {
}
