package io.changewell.spring;

import static io.changewell.spring.Reflection.call;

import io.changewell.client.RequestCounts;
import io.micrometer.common.KeyValue;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.RequestReplyReceiverContext;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.regex.Pattern;
import org.apache.commons.logging.LogFactory;
import org.springframework.context.ApplicationContext;

/** Counts the requests that Spring MVC and WebFlux observe. Spring itself depends on the types of observations. */
final class ServedRequests implements ObservationHandler<RequestReplyReceiverContext<?, ?>> {
    private static final long SLOW_NS = TimeUnit.SECONDS.toNanos(1);
    private static final String SERVLET = "org.springframework.http.server.observation.ServerRequestObservationContext";
    private static final String REACTIVE =
        "org.springframework.http.server.reactive.observation.ServerRequestObservationContext";
    /** Probes and scrapes pass while real requests fail, and continue when real requests stop. */
    private static final Pattern PROBE = Pattern.compile(
        "/(health(/\\*\\*|/(live|liveness|ready|readiness|startup|started))?|health[-_]?check|healthz|"
        + "livez|liveness|readyz?|readiness|ping|metrics|prometheus)/?");
    private static final Pattern STREAM = Pattern.compile("text/event-stream|application/(x-)?ndjson");

    private record Start(long ns) {}

    private final LongAdder total = new LongAdder();
    private final LongAdder failed = new LongAdder();
    private final LongAdder refused = new LongAdder();
    private final LongAdder slow = new LongAdder();
    /** The base path of Actuator with a final slash. Null until the counting starts. */
    private volatile String actuatorPath;

    void watch(ApplicationContext context) {
        ObservationRegistry registry = context.getBeanProvider(ObservationRegistry.class).getIfUnique();
        if (registry == null) {
            LogFactory.getLog(ServedRequests.class).warn("changewell.count-requests has no effect, because the "
                + "application has no ObservationRegistry. Add the dependency spring-boot-starter-actuator.");
            return;
        }
        String base = context.getEnvironment().getProperty("management.endpoints.web.base-path", "/actuator");
        actuatorPath = base.endsWith("/") ? base : base + "/";
        registry.observationConfig().observationHandler(this);
    }

    /** Returns null before the start. */
    RequestCounts counts() {
        return actuatorPath == null ? null : new RequestCounts(total.sum(), failed.sum(), refused.sum(), slow.sum());
    }

    @Override
    public boolean supportsContext(Observation.Context context) {
        String type = context.getClass().getName();
        return type.equals(SERVLET) || type.equals(REACTIVE);
    }

    @Override
    public void onStart(RequestReplyReceiverContext<?, ?> context) {
        context.put(Start.class, new Start(System.nanoTime()));
    }

    @Override
    public void onStop(RequestReplyReceiverContext<?, ?> context) {
        String status = tagOf(context, "status");
        if (isProbe(tagOf(context, "uri")) || status.equals("101")) return;
        total.increment();
        if (status.startsWith("5")) failed.increment();
        if (status.startsWith("4")) refused.increment();
        Start start = context.getRequired(Start.class);
        if (System.nanoTime() - start.ns > SLOW_NS && !isStream(context)) slow.increment();
    }

    private boolean isProbe(String route) {
        boolean isActuator = !actuatorPath.equals("/") && (route + "/").startsWith(actuatorPath);
        return isActuator || PROBE.matcher(route).matches();
    }

    private static String tagOf(Observation.Context context, String name) {
        KeyValue tag = context.getLowCardinalityKeyValue(name);
        return tag == null ? "" : tag.getValue();
    }

    private static boolean isStream(RequestReplyReceiverContext<?, ?> context) {
        try {
            Object response = context.getResponse();
            Object headers = context.getClass().getName().equals(SERVLET) ? response : call(response, "getHeaders");
            return STREAM.matcher(String.valueOf(call(headers, "getContentType"))).lookingAt();
        } catch (RuntimeException unknownType) {
            // An error here would fail the request.
            return false;
        }
    }
}
