package catalog;

import org.springframework.boot.autoconfigure.SpringBootApplication;

@SpringBootApplication
class Catalog {
}
