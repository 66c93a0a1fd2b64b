// SPDX-License-Identifier: Apache-2.0
package leatbench;

import java.io.IOException;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.KeyedProcessFunction;
import org.apache.flink.util.Collector;

/** Flink's version of process.lua: one value and one event-time timer per device. */
public final class ProcessJob extends KeyedProcessFunction<String, Reading, Result> {
    /** The readings of a device since its last silence. */
    public static final class Activity {
        public long count;
        public double high = -1000;
        public long due;
    }

    private final long silenceMs;
    private final long finalWatermark;
    private transient ValueState<Activity> state;

    private ProcessJob(long silenceMs, long finalWatermark) {
        this.silenceMs = silenceMs;
        this.finalWatermark = finalWatermark;
    }

    static void define(StreamExecutionEnvironment env, Request request, long silenceMs) {
        Reading.byDevice(env, request, false)
            .process(new ProcessJob(silenceMs, request.watermark()))
            .sinkTo(new TotalsSink());
    }

    @Override
    public void open(OpenContext context) {
        state = getRuntimeContext().getState(new ValueStateDescriptor<>("device", Activity.class));
    }

    @Override
    public void processElement(Reading reading, Context context, Collector<Result> out)
        throws IOException {
        Activity activity = state.value();
        if (activity == null) {
            activity = new Activity();
        } else {
            context.timerService().deleteEventTimeTimer(activity.due);
            // The watermark lags behind the records, so a timer may be due and not have fired.
            if (activity.due <= reading.time) {
                out.collect(Result.of("all", activity.count));
                activity = new Activity();
            }
        }
        activity.count++;
        activity.high = Math.max(activity.high, reading.temperature);
        activity.due = reading.time + silenceMs;
        context.timerService().registerEventTimeTimer(activity.due);
        state.update(activity);
    }

    @Override
    public void onTimer(long time, OnTimerContext context, Collector<Result> out)
        throws IOException {
        // At the end of a bounded source Flink fires all timers. leat keeps the later ones pending.
        if (time <= finalWatermark) {
            out.collect(Result.of("all", state.value().count));
            state.clear();
        }
    }
}
