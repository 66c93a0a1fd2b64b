// SPDX-License-Identifier: Apache-2.0
package leatbench;

import java.time.Duration;
import org.apache.flink.api.common.functions.AggregateFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.windowing.WindowFunction;
import org.apache.flink.streaming.api.windowing.assigners.EventTimeSessionWindows;
import org.apache.flink.streaming.api.windowing.assigners.TumblingEventTimeWindows;
import org.apache.flink.streaming.api.windowing.windows.TimeWindow;
import org.apache.flink.util.Collector;

/** Flink's versions of windows.lua and sessions.lua, with incremental aggregation. */
final class WindowJobs {
    /** Flink merges sessions that touch, whereas leat starts a new one after exactly 30 s. */
    private static final Duration GAP = Duration.ofSeconds(30).minusMillis(1);

    private WindowJobs() {
    }

    private static class CountAndSum implements AggregateFunction<Reading, Result, Result> {
        @Override
        public Result createAccumulator() {
            return new Result();
        }

        @Override
        public Result add(Reading reading, Result result) {
            result.count++;
            result.total += reading.temperature;
            return result;
        }

        @Override
        public Result getResult(Result result) {
            return result;
        }

        @Override
        public Result merge(Result a, Result b) {
            a.count += b.count;
            a.total += b.total;
            return a;
        }
    }

    private static final class CountSumAndRange extends CountAndSum {
        @Override
        public Result createAccumulator() {
            Result result = new Result();
            result.low = Double.POSITIVE_INFINITY;
            result.high = Double.NEGATIVE_INFINITY;
            return result;
        }

        @Override
        public Result add(Reading reading, Result result) {
            result.low = Math.min(result.low, reading.temperature);
            result.high = Math.max(result.high, reading.temperature);
            return super.add(reading, result);
        }

        @Override
        public Result merge(Result a, Result b) {
            a.low = Math.min(a.low, b.low);
            a.high = Math.max(a.high, b.high);
            return super.merge(a, b);
        }
    }

    private static final class AddKeyAndStart
        implements WindowFunction<Result, Result, String, TimeWindow> {
        @Override
        public void apply(String key, TimeWindow window, Iterable<Result> results,
                          Collector<Result> out) {
            Result result = results.iterator().next();
            result.key = key;
            result.start = window.getStart();
            out.collect(result);
        }
    }

    static void defineTumbling(StreamExecutionEnvironment env, Request request, Duration size) {
        Reading.byDevice(env, request, true)
            .window(TumblingEventTimeWindows.of(size))
            .aggregate(new CountSumAndRange(), new AddKeyAndStart())
            .sinkTo(new TotalsSink());
    }

    static void defineSessions(StreamExecutionEnvironment env, Request request) {
        Reading.byDevice(env, request, false)
            .window(EventTimeSessionWindows.withGap(GAP))
            .aggregate(new CountAndSum(), new AddKeyAndStart())
            .sinkTo(new TotalsSink());
    }
}
