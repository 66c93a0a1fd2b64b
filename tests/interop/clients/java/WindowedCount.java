// SPDX-License-Identifier: Apache-2.0
import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.TimeWindows;

/**
 * Counts the values of a topic per minute. Grouping by value takes a repartition topic, the counts a
 * compacted changelog. Without a cache each input gives exactly one output, WORD@MINUTE -> count.
 *
 * Arguments: the broker's address and the processing guarantee, which also names the topics.
 */
public class WindowedCount {
    public static void main(String[] arguments) {
        String guarantee = arguments[1];
        var builder = new StreamsBuilder();
        builder.<String, String>stream(guarantee + "-in")
            .groupBy((key, word) -> word)
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofDays(1)))
            .count()
            .toStream((window, count) -> window.key() + "@" + window.window().start() / 60000)
            .mapValues(count -> count.toString())
            .to(guarantee + "-out");

        var settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("application.id", guarantee);
        settings.put("processing.guarantee", guarantee);
        settings.put("state.dir", "state");
        settings.put("statestore.cache.max.bytes", 0);
        settings.put("commit.interval.ms", 1000);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        // A static member replaces its killed instance without waiting for a timeout.
        settings.put("main.consumer.group.instance.id", "only");
        new KafkaStreams(builder.build(), settings).start();
    }
}
