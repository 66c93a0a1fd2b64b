// SPDX-License-Identifier: Apache-2.0
import java.io.*;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** The driver of Apache Kafka's own clients, 3.9 and 4; client_driver_control.py lists the steps. */
public class Driver {
    private final String address;
    private Producer<String, String> writer;
    private Consumer<String, String> reader;
    private Admin admin;

    Driver(String address) {
        this.address = address;
    }

    Map<String, Object> settings(Map<String, Object> more) {
        var all = new HashMap<>(more);
        all.put("bootstrap.servers", address);
        String ca = System.getenv("CLIENT_CA"), user = System.getenv("CLIENT_USER");
        all.put("security.protocol", (user != null ? "SASL_" : "") + (ca != null ? "SSL" : "PLAINTEXT"));
        if (ca != null)
            all.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", ca));
        if (System.getenv("CLIENT_CERT") != null)
            all.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.key", file("CLIENT_KEY"),
                "ssl.keystore.certificate.chain", file("CLIENT_CERT")));
        if (user != null) {
            String mechanism = System.getenv("CLIENT_MECHANISM");
            all.put("sasl.mechanism", mechanism);
            all.put("sasl.jaas.config", "org.apache.kafka.common.security.%s required username='%s' password='%s';"
                .formatted(mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule",
                    user, System.getenv("CLIENT_PASSWORD")));
        }
        return all;
    }

    /** Reads the file that an environment variable names. */
    static String file(String variable) {
        try {
            return Files.readString(Path.of(System.getenv(variable)));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    String version() throws Exception {
        var about = new Properties();
        about.load(Admin.class.getResourceAsStream("/kafka/kafka-version.properties"));
        return about.getProperty("version");
    }

    void producer(String codec, String kind) {
        var all = settings(Map.of("compression.type", codec, "enable.idempotence", !kind.equals("plain")));
        if (kind.equals("transactional"))
            all.putAll(Map.of("transactional.id", "writer", "transaction.timeout.ms", 600000));
        writer = new KafkaProducer<>(all, new StringSerializer(), new StringSerializer());
        if (kind.equals("transactional"))
            writer.initTransactions();
    }

    long send(String topic, int partition, String[] pairs) throws Exception {
        var reports = new ArrayList<Future<RecordMetadata>>();
        for (String pair : pairs) {
            var record = new ProducerRecord<>(topic, partition, pair.split(":")[0], pair.split(":")[1]);
            record.headers().add("h", "v".getBytes());
            reports.add(writer.send(record));
        }
        long last = -1;
        for (var report : reports)
            last = report.get().offset();
        return last;
    }

    void subscribe(String topic, String group, String protocol, String isolation, String commits) {
        var all = settings(Map.of("group.id", group, "group.protocol", protocol,
            "isolation.level", isolation, "auto.offset.reset", "earliest",
            "enable.auto.commit", commits.equals("auto"), "auto.commit.interval.ms", 200));
        if (protocol.equals("classic"))
            all.put("heartbeat.interval.ms", 300);
        reader = new KafkaConsumer<>(all, new StringDeserializer(), new StringDeserializer());
        reader.subscribe(List.of(topic));
    }

    List<String> poll() {
        var words = new ArrayList<String>();
        for (var r : reader.poll(Duration.ofMillis(100))) {
            var header = r.headers().toArray()[0];
            words.add("%d:%d:%s:%s:%s=%s".formatted(r.partition(), r.offset(), r.key(), r.value(),
                header.key(), new String(header.value())));
        }
        return words;
    }

    Admin admin() {
        if (admin == null)
            admin = Admin.create(settings(Map.of()));
        return admin;
    }

    static ConfigResource resource(String topic) {
        return new ConfigResource(ConfigResource.Type.TOPIC, topic);
    }

    /** Steps that return values; a[0] is the step. */
    Collection<?> answer(String[] a) throws Exception {
        return switch (a[0]) {
            case "version" -> List.of(version());
            case "send" -> List.of(send(a[1], Integer.parseInt(a[2]), Arrays.copyOfRange(a, 3, a.length)));
            case "poll" -> poll();
            case "assignment" -> reader.assignment().stream().map(TopicPartition::partition).toList();
            case "topics" -> admin().listTopics().names().get();
            case "partitions" -> List.of(
                admin().describeTopics(List.of(a[1])).allTopicNames().get().get(a[1]).partitions().size());
            case "setting" -> List.of(admin().describeConfigs(List.of(resource(a[1]))).all().get()
                .get(resource(a[1])).get(a[2]).value());
            case "groups" -> admin().listConsumerGroups().all().get().stream().map(g -> g.groupId()).toList();
            case "members" -> List.of(
                admin().describeConsumerGroups(List.of(a[1])).all().get().get(a[1]).members().size());
            case "group_offset" -> List.of(admin().listConsumerGroupOffsets(a[1])
                .partitionsToOffsetAndMetadata().get().get(new TopicPartition(a[2], 0)).offset());
            default -> {
                obey(a);
                yield List.of();
            }
        };
    }

    /** Steps that only succeed or fail. */
    void obey(String[] a) throws Exception {
        switch (a[0]) {
            case "producer" -> producer(a[1], a[2]);
            case "begin" -> writer.beginTransaction();
            case "commit" -> writer.commitTransaction();
            case "abort" -> writer.abortTransaction();
            case "send_offset" -> writer.sendOffsetsToTransaction(
                Map.of(new TopicPartition(a[1], 0), new OffsetAndMetadata(Long.parseLong(a[2]))),
                reader.groupMetadata());
            case "subscribe" -> subscribe(a[1], a[2], a[3], a[4], a[5]);
            case "leave" -> reader.close();
            case "create_topic" -> admin().createTopics(List.of(
                new NewTopic(a[1], Integer.parseInt(a[2]), (short) 1).configs(Map.of(a[3], a[4])))).all().get();
            case "grow" -> admin().createPartitions(
                Map.of(a[1], NewPartitions.increaseTo(Integer.parseInt(a[2])))).all().get();
            case "change" -> admin().incrementalAlterConfigs(Map.of(resource(a[1]),
                List.of(new AlterConfigOp(new ConfigEntry(a[2], a[3]), AlterConfigOp.OpType.SET)))).all().get();
            case "delete_records" -> admin().deleteRecords(Map.of(
                new TopicPartition(a[1], 0), RecordsToDelete.beforeOffset(Long.parseLong(a[2])))).all().get();
            case "delete_topic" -> admin().deleteTopics(List.of(a[1])).all().get();
            case "delete_group" -> admin().deleteConsumerGroups(List.of(a[1])).all().get();
            default -> throw new IllegalArgumentException("no step " + a[0]);
        }
    }

    public static void main(String[] arguments) {
        var driver = new Driver(arguments[0]);
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            try {
                var words = driver.answer(lines.nextLine().split(" ")).stream().map(Object::toString);
                System.out.println("ok " + String.join(" ", words.toList()));
            } catch (Exception error) {
                System.out.println(("error " + error + " " + error.getCause()).replace('\n', ' '));
            }
        }
        System.exit(0);
    }
}
