package shop

import io.ktor.http.HttpStatusCode
import io.ktor.server.application.Application
import io.ktor.server.response.respond
import io.ktor.server.response.respondText
import io.ktor.server.routing.get
import io.ktor.server.routing.routing
import io.micrometer.prometheusmetrics.PrometheusMeterRegistry
import kotlinx.coroutines.Job

// snippet: ktor-monitoring
fun Application.monitoring(meters: PrometheusMeterRegistry, running: Job) = routing {
    get("/metrics") { call.respondText(meters.scrape()) }
    get("/health") { call.respond(if (running.isActive) HttpStatusCode.OK else HttpStatusCode.ServiceUnavailable) }
}
// end
