// SPDX-License-Identifier: Apache-2.0
package leatbench;

import java.nio.charset.StandardCharsets;
import java.util.Set;
import java.util.StringJoiner;
import java.util.zip.CRC32;
import org.apache.flink.api.connector.sink2.Sink;
import org.apache.flink.api.connector.sink2.SinkWriter;
import org.apache.flink.configuration.ConfigOption;
import org.apache.flink.configuration.ConfigOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.table.connector.ChangelogMode;
import org.apache.flink.table.connector.sink.DynamicTableSink;
import org.apache.flink.table.connector.sink.SinkV2Provider;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.data.TimestampData;
import org.apache.flink.table.data.util.RowDataUtil;
import org.apache.flink.table.factories.DynamicTableSinkFactory;
import org.apache.flink.table.types.logical.RowType;

/**
 * A SQL sink that computes an order-independent checksum of the final rows: it adds the CRC-32 of
 * each new row, and subtracts that of each retracted row. If it is not enabled, it discards its
 * input and requests no retractions, like the connector "blackhole".
 */
public final class ChecksumTable implements DynamicTableSinkFactory {
    static final ConfigOption<Boolean> ENABLED =
        ConfigOptions.key("enabled").booleanType().noDefaultValue();

    private static final class Writer implements SinkWriter<RowData> {
        private final RowData.FieldGetter[] columns;
        private final boolean enabled;
        private final Result sums = new Result();
        private long rows;

        Writer(RowType type, boolean enabled) {
            this.enabled = enabled;
            columns = new RowData.FieldGetter[type.getFieldCount()];
            for (int i = 0; i < columns.length; i++) {
                columns[i] = RowData.createFieldGetter(type.getTypeAt(i), i);
            }
        }

        private long hash(RowData row) {
            StringJoiner line = new StringJoiner("\t");
            for (RowData.FieldGetter column : columns) {
                Object x = column.getFieldOrNull(row);
                line.add(String.valueOf(x instanceof TimestampData t ? t.getMillisecond() : x));
            }
            CRC32 crc = new CRC32();
            crc.update(line.toString().getBytes(StandardCharsets.UTF_8));
            return crc.getValue();
        }

        @Override
        public void write(RowData row, Context context) {
            if (enabled) {
                int sign = RowDataUtil.isAccumulateMsg(row) ? 1 : -1;
                rows += sign;
                sums.count += sign * hash(row);
            }
        }

        @Override
        public void flush(boolean endOfInput) {
            if (endOfInput) {
                TotalsSink.finish(sums, rows);
            }
        }

        @Override
        public void close() {
        }
    }

    private record TableSink(RowType type, boolean enabled) implements DynamicTableSink {
        @Override
        public ChangelogMode getChangelogMode(ChangelogMode requested) {
            return enabled ? ChangelogMode.all() : ChangelogMode.upsert();
        }

        @Override
        public SinkRuntimeProvider getSinkRuntimeProvider(Context context) {
            return SinkV2Provider.of(sink(type, enabled));
        }

        @Override
        public DynamicTableSink copy() {
            return this;
        }

        @Override
        public String asSummaryString() {
            return "checksum";
        }
    }

    private static Sink<RowData> sink(RowType type, boolean enabled) {
        return context -> new Writer(type, enabled);
    }

    @Override
    public DynamicTableSink createDynamicTableSink(Context context) {
        return new TableSink((RowType) context.getPhysicalRowDataType().getLogicalType(),
            Configuration.fromMap(context.getCatalogTable().getOptions()).get(ENABLED));
    }

    @Override
    public String factoryIdentifier() {
        return "checksum";
    }

    @Override
    public Set<ConfigOption<?>> requiredOptions() {
        return Set.of(ENABLED);
    }

    @Override
    public Set<ConfigOption<?>> optionalOptions() {
        return Set.of();
    }
}
