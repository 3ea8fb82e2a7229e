package reports;

import org.springframework.boot.autoconfigure.SpringBootApplication;

@SpringBootApplication
class Reports {
}
