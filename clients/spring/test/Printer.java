import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.EnumerablePropertySource;

/** Starts once for each argument, which has options separated by spaces, and prints the properties that it can bind. */
public class Printer {
    /** The items of all lists of objects. */
    public record User(String name, List<String> roles) {}

    public static void main(String[] starts) {
        for (String options : starts) {
            try (var context = SpringApplication.run(Printer.class, options.split(" "))) {
                System.out.println("Properties: " + propertiesOf(context.getEnvironment()));
            }
        }
    }

    private static Map<String, String> propertiesOf(ConfigurableEnvironment environment) {
        Map<String, String> properties = new TreeMap<>();
        Binder binder = Binder.get(environment);
        for (var source : environment.getPropertySources()) {
            if (!source.getName().matches("(changewell:|Config resource).*")) continue;
            for (String key : ((EnumerablePropertySource<?>) source).getPropertyNames()) {
                if (key.matches("(spring\\.config|changewell)\\..*")) continue;
                // A list hides all items of the lists that it overrides.
                String list = key.replaceFirst("\\[\\d\\].*", "");
                var name = ConfigurationPropertyName.adapt(list, '.');
                Class<?> item = key.contains("].") ? User.class : String.class;
                Bindable<?> type = list.equals(key) ? Bindable.of(item) : Bindable.listOf(item);
                properties.put(name.toString(), String.valueOf(binder.bind(name, type).orElse(null)));
            }
        }
        return properties;
    }
}
