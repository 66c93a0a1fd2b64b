// SPDX-License-Identifier: Apache-2.0
package leatbench;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Runs one Flink job for each line of standard input, all in this JVM, so that later jobs find
 * their code compiled. A line is a {@link Request}. The response is a line of JSON with the elapsed
 * seconds, the CPU seconds, the JIT compiler's part of them, and the totals of the results.
 */
public final class FlinkBench {
    private static final String LOOPBACK = "127.0.0.1";

    private FlinkBench() {
    }

    private static Configuration configuration(Request request) {
        Map<String, String> c = new HashMap<>();
        c.put("state.backend.type", request.backend());
        c.put("execution.checkpointing.interval", "1s");
        c.put("execution.checkpointing.mode", "EXACTLY_ONCE");
        c.put("execution.checkpointing.incremental", "true");
        c.put("execution.checkpointing.dir", "file://" + request.directory() + "/checkpoints");
        c.put("io.tmp.dirs", request.directory());
        c.put("pipeline.object-reuse", "true");
        c.put("pipeline.generic-types", "false"); // fail instead of falling back to Kryo
        c.put("pipeline.auto-watermark-interval", "50ms");
        c.put("restart-strategy.type", "none");
        c.put("taskmanager.memory.managed.size", "1g");
        c.put("rest.address", LOOPBACK);
        c.put("rest.bind-address", LOOPBACK);
        c.put("rest.bind-port", "0");
        c.put("jobmanager.bind-host", LOOPBACK);
        c.put("taskmanager.host", LOOPBACK);
        c.put("taskmanager.bind-host", LOOPBACK);
        return Configuration.fromMap(c);
    }

    private static void runInNewCluster(Request request) throws Exception {
        StreamExecutionEnvironment env =
            StreamExecutionEnvironment.createLocalEnvironment(2, configuration(request));
        switch (request.job()) {
            case "projection" -> ProjectionJob.define(env, request);
            case "join" -> JoinJob.define(env, request, Duration.ofSeconds(60));
            case "join_600s" -> JoinJob.define(env, request, Duration.ofSeconds(600));
            case "windows" -> WindowJobs.defineTumbling(env, request, Duration.ofMinutes(1));
            case "windows_1h" -> WindowJobs.defineTumbling(env, request, Duration.ofHours(1));
            case "sessions" -> WindowJobs.defineSessions(env, request);
            case "process", "process_shards" -> ProcessJob.define(env, request, 30_000);
            case "process_1h" -> ProcessJob.define(env, request, 3_600_000);
            case "roster" -> RosterJob.define(env, request);
            default -> throw new IllegalArgumentException("unknown job " + request.job());
        }
        env.execute();
        if (request.job().equals("roster")) {
            Stopwatch.stop(); // Kafka's sink does not call it
        }
    }

    private static void run(Request request) throws Exception {
        Stopwatch.reset(request.brokerPid());
        TotalsSink.reset();
        switch (request.job()) {
            case "sql", "sql-checked" -> SqlJob.run(request, configuration(request));
            default -> runInNewCluster(request);
        }
        System.gc(); // so that neither the next job nor leat's run pays for this job's garbage
        System.out.println("{\"seconds\": " + Stopwatch.seconds() + ", \"cpu\": "
            + Stopwatch.cpuSeconds() + ", \"jit\": " + Stopwatch.compilerSeconds()
            + ", \"totals\": " + TotalsSink.json() + "}");
    }

    public static void main(String[] args) {
        try (BufferedReader in =
                 new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            for (String line = in.readLine(); line != null; line = in.readLine()) {
                run(Request.parse(line));
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0); // Flink may leave threads running
    }
}
