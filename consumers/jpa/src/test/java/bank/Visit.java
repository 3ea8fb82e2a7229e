package bank;

import org.springframework.stereotype.Component;
import org.springframework.web.context.annotation.RequestScope;

@Component
@RequestScope
class Visit {

    private int steps;

    public int nextStep() {
        return ++steps;
    }
}
