// SPDX-License-Identifier: Apache-2.0
package leatbench;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.apache.flink.api.common.JobID;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.table.api.TableDescriptor;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;
import org.apache.flink.table.functions.ScalarFunction;
import org.apache.kafka.clients.consumer.ConsumerInterceptor;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;

/**
 * A Flink SQL job with the settings of the NEXMark suite. The file job.sql in the request's
 * directory has definitions and then a query, separated by semicolons. The cluster and the plans
 * are reused, because new ones load new classes, which the JIT compiler would compile during a run.
 */
public final class SqlJob {
    private static final Map<String, JobGraph> PLANS = new HashMap<>();
    private static MiniCluster cluster;

    private SqlJob() {
    }

    /** Starts the stopwatch when a Kafka consumer returns its first records. */
    public static final class FirstRecords implements ConsumerInterceptor<byte[], byte[]> {
        @Override
        public ConsumerRecords<byte[], byte[]> onConsume(ConsumerRecords<byte[], byte[]> records) {
            Stopwatch.start();
            return records;
        }

        @Override
        public void onCommit(Map<TopicPartition, OffsetAndMetadata> offsets) {
        }

        @Override
        public void configure(Map<String, ?> settings) {
        }

        @Override
        public void close() {
        }
    }

    /** The user-defined function of q14. */
    public static final class CountLetter extends ScalarFunction {
        public long eval(String text, String letter) {
            long count = 0;
            for (int i = text.indexOf(letter); i >= 0; i = text.indexOf(letter, i + 1)) {
                count++;
            }
            return count;
        }
    }

    private static void startCluster(Configuration settings) throws Exception {
        GeneratedClasses.share();
        Configuration c = new Configuration(settings);
        c.setString("classloader.check-leaked-classloader", "false"); // classes outlive their job
        c.removeKey("io.tmp.dirs"); // the request's directory is deleted before the next job
        cluster = new MiniCluster(new MiniClusterConfiguration.Builder().setConfiguration(c)
            .withRandomPorts().setNumSlotsPerTaskManager(2).build());
        cluster.start();
    }

    static void run(Request request, Configuration settings) throws Exception {
        if (cluster == null) {
            startCluster(settings);
        }
        String script = Files.readString(Path.of(request.directory(), "job.sql"));
        JobGraph job = PLANS.computeIfAbsent(request + script,
            key -> plan(script, settings, request.job().equals("sql-checked")));
        job.setJobID(new JobID());
        cluster.executeJobBlocking(job);
    }

    private static JobGraph plan(String script, Configuration settings, boolean checked) {
        settings.setString("execution.checkpointing.checkpoints-after-tasks-finish", "false");
        StreamExecutionEnvironment env =
            StreamExecutionEnvironment.createLocalEnvironment(2, settings);
        StreamTableEnvironment sql = StreamTableEnvironment.create(env);
        sql.getConfig().set("table.exec.mini-batch.enabled", "true");
        sql.getConfig().set("table.exec.mini-batch.allow-latency", "2s");
        sql.getConfig().set("table.exec.mini-batch.size", "50000");
        sql.getConfig().set("table.optimizer.distinct-agg.split.enabled", "true");
        sql.getConfig().set("table.local-time-zone", "UTC");
        sql.createTemporarySystemFunction("count_letter", CountLetter.class);
        String[] statements = script.split(";");
        for (int i = 0; i < statements.length - 1; i++) {
            sql.executeSql(statements[i]);
        }
        TableDescriptor sink =
            TableDescriptor.forConnector("checksum").option(ChecksumTable.ENABLED, checked).build();
        sql.createStatementSet()
            .addInsert(sink, sql.sqlQuery(statements[statements.length - 1]))
            .attachAsDataStream();
        return env.getStreamGraph().getJobGraph();
    }
}
