// SPDX-License-Identifier: Apache-2.0
package leatbench;

import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;
import org.apache.flink.table.functions.ScalarFunction;

/**
 * tests/bench/views/roster.lua in Flink SQL: a left join of two changelog topics, published as a
 * changelog. Mini-batches of 100 ms combine the changes of a key, as a commit of leat does.
 */
public final class RosterJob {
    private RosterJob() {
    }

    /** Returns its argument, and starts the stopwatch at the first result. */
    public static final class Started extends ScalarFunction {
        public String eval(String value) {
            Stopwatch.start();
            return value;
        }
    }

    private static String table(Request request, String topic, String columns, String more) {
        return "create table " + topic + " (id string, " + columns
            + ", primary key (id) not enforced) with ('connector' = 'upsert-kafka', 'topic' = '"
            + topic + "', 'properties.bootstrap.servers' = '" + request.broker()
            + "', 'key.format' = 'raw', 'value.format' = 'json'" + more + ")";
    }

    static void define(StreamExecutionEnvironment env, Request request) {
        env.setParallelism(1); // the topics have one partition
        StreamTableEnvironment sql = StreamTableEnvironment.create(env);
        sql.getConfig().set("table.exec.mini-batch.enabled", "true");
        sql.getConfig().set("table.exec.mini-batch.allow-latency", "100ms");
        sql.getConfig().set("table.exec.mini-batch.size", "100000");
        String source = ", 'scan.bounded.mode' = 'latest-offset'"
            + ", 'properties.max.poll.records' = '5000'";
        sql.createTemporarySystemFunction("started", Started.class);
        sql.executeSql(table(request, "people", "name string, team string", source));
        sql.executeSql(table(request, "teams", "name string", source));
        sql.executeSql(table(request, "roster", "name string, team string",
            ", 'sink.buffer-flush.max-rows' = '100000', 'sink.buffer-flush.interval' = '100ms'"));
        sql.createStatementSet()
            .addInsertSql("insert into roster select p.id, started(p.name), t.name"
                + " from people p left join teams t on t.id = p.team"
                + " on conflict do deduplicate") // the planner cannot derive that id is unique
            .attachAsDataStream();
    }
}
