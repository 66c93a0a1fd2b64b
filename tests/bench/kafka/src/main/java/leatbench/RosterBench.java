// SPDX-License-Identifier: Apache-2.0
package leatbench;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * tests/bench/views/roster.lua for Kafka Streams: a foreign-key left join of two tables, with the
 * settings of {@link StreamsBench}.
 *
 * <p>Arguments: bootstrap rounds state-dir. Round N is a new application that writes to the topic
 * roster-N. Prints "roster-N" and the seconds from the first record until the join has emitted the
 * last row, whose team is named "last".
 */
public final class RosterBench {
    private static final ObjectMapper MAPPER = new ObjectMapper();

    private RosterBench() {
    }

    private static JsonNode parse(String value) {
        try {
            return MAPPER.readTree(value);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String joined(String person, String team) {
        JsonNode p = parse(person);
        return MAPPER.createObjectNode()
            .put("id", p.get("id").textValue())
            .put("name", p.get("name").textValue())
            .put("team", team == null ? null : parse(team).get("name").textValue())
            .toString();
    }

    private static double seconds(String bootstrap, String out, String state) throws Exception {
        AtomicLong start = new AtomicLong();
        CountDownLatch done = new CountDownLatch(1);
        Function<String, String> teamOf = person -> {
            if (start.get() == 0) {
                start.set(System.nanoTime());
            }
            return parse(person).get("team").textValue();
        };
        StreamsBuilder b = new StreamsBuilder();
        KTable<String, String> people = b.table("people", Materialized.as("people"));
        KTable<String, String> teams = b.table("teams", Materialized.as("teams"));
        people.leftJoin(teams, teamOf, RosterBench::joined)
            .toStream()
            .peek((id, row) -> {
                if (id.equals("last") && row != null && row.endsWith("\"last\"}")) {
                    done.countDown();
                }
            })
            .to(out);
        Properties p = StreamsBench.settings(bootstrap, out, "exactly_once_v2", state);
        p.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        p.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
        try (KafkaStreams streams = new KafkaStreams(b.build(), p)) {
            streams.start();
            if (!done.await(500, TimeUnit.SECONDS)) {
                throw new IllegalStateException("the last row did not arrive");
            }
            return (System.nanoTime() - start.get()) / 1e9;
        }
    }

    public static void main(String[] args) throws Exception {
        for (int round = 0; round < Integer.parseInt(args[1]); round++) {
            String out = "roster-" + round;
            System.out.println(out + " " + seconds(args[0], out, args[2]));
        }
    }
}
