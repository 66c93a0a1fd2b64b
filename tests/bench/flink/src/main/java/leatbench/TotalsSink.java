// SPDX-License-Identifier: Apache-2.0
package leatbench;

import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.api.connector.sink2.SinkWriter;
import org.apache.flink.api.connector.sink2.WriterInitContext;

/** A sink that stores nothing. It adds up the results, for the comparison with leat's table. */
final class TotalsSink implements Sink<Result> {
    /** The sums over all subtasks that have finished. */
    private static Writer finished = new Writer();

    private static final class Writer implements SinkWriter<Result> {
        private final Result sums = new Result();
        private long rows;

        private void add(Result result, long resultRows) {
            rows += resultRows;
            sums.count += result.count;
            sums.total += result.total;
            sums.low += result.low;
            sums.high += result.high;
        }

        @Override
        public void write(Result result, Context context) {
            add(result, 1);
        }

        @Override
        public void flush(boolean endOfInput) {
            if (endOfInput) {
                finish(sums, rows);
            }
        }

        @Override
        public void close() {
        }
    }

    /** Stops the stopwatch, and adds the sums of a subtask to the totals. */
    static synchronized void finish(Result sums, long rows) {
        Stopwatch.stop();
        finished.add(sums, rows);
    }

    static synchronized void reset() {
        finished = new Writer();
    }

    static synchronized String json() {
        Result sums = finished.sums;
        return "{\"rows\": " + finished.rows + ", \"n\": " + sums.count + ", \"total\": "
            + sums.total + ", \"low\": " + sums.low + ", \"high\": " + sums.high + "}";
    }

    @Override
    public SinkWriter<Result> createWriter(WriterInitContext context) {
        return new Writer();
    }
}
