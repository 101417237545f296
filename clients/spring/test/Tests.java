import java.io.PrintWriter;
import java.util.stream.Stream;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

/** Runs the JUnit tests of the classes in its arguments, and prints the result. */
public class Tests {
    public static void main(String[] classes) {
        var results = new SummaryGeneratingListener();
        var selectors = Stream.of(classes).map(DiscoverySelectors::selectClass).toList();
        LauncherFactory.create().execute(LauncherDiscoveryRequestBuilder.request().selectors(selectors).build(), results);
        var summary = results.getSummary();
        summary.printFailuresTo(new PrintWriter(System.out), 20);
        System.out.println(summary.getTestsSucceededCount() + " passed, " + summary.getTotalFailureCount() + " failed");
    }
}
