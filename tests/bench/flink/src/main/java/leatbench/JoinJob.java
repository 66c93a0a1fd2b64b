// SPDX-License-Identifier: Apache-2.0
package leatbench;

import com.fasterxml.jackson.core.JsonParser;
import java.io.IOException;
import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.streaming.api.datastream.KeyedStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.co.ProcessJoinFunction;
import org.apache.flink.util.Collector;

/** Flink's version of join.lua. The sink adds up the pairs, without grouping them by region. */
public final class JoinJob {
    /** An order, or a payment, which has no region. */
    public static final class Amount {
        public String order;
        public String region;
        public long time;
        public long cents;
    }

    private JoinJob() {
    }

    private static final class Source extends JsonSource<Amount> {
        @Override
        Amount parse(JsonParser json) throws IOException {
            Amount amount = new Amount();
            for (String name = nextField(json); name != null; name = nextField(json)) {
                switch (name) {
                    case "id", "ref" -> amount.order = json.getText();
                    case "region" -> amount.region = json.getText();
                    case "ts" -> amount.time = json.getLongValue();
                    case "cents", "paid" -> amount.cents = json.getLongValue();
                    default -> json.skipChildren();
                }
            }
            return amount;
        }
    }

    private static final class AddAmounts extends ProcessJoinFunction<Amount, Amount, Result> {
        @Override
        public void processElement(Amount order, Amount payment, Context context,
                                   Collector<Result> out) {
            out.collect(Result.of(order.region, order.cents + payment.cents));
        }
    }

    private static KeyedStream<Amount, String> byOrder(StreamExecutionEnvironment env,
                                                       Request request, String topic) {
        WatermarkStrategy<Amount> watermarks = WatermarkStrategy.<Amount>forMonotonousTimestamps()
            .withTimestampAssigner((amount, timestamp) -> amount.time);
        return new Source().read(env, request, topic, watermarks).keyBy(amount -> amount.order);
    }

    static void define(StreamExecutionEnvironment env, Request request, Duration interval) {
        byOrder(env, request, "orders")
            .intervalJoin(byOrder(env, request, "payments"))
            .between(Duration.ZERO, interval)
            .process(new AddAmounts())
            .sinkTo(new TotalsSink());
    }
}
