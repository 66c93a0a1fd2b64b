// SPDX-License-Identifier: Apache-2.0
package leatbench;

import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.flink.configuration.ConfigOption;
import org.apache.flink.table.connector.source.DynamicTableSource;
import org.apache.flink.table.connector.source.LookupTableSource;
import org.apache.flink.table.connector.source.lookup.LookupFunctionProvider;
import org.apache.flink.table.data.GenericRowData;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.data.StringData;
import org.apache.flink.table.factories.DynamicTableSourceFactory;
import org.apache.flink.table.functions.FunctionContext;
import org.apache.flink.table.functions.LookupFunction;

/** A lookup table in a hash map: the side input of NEXMark's q13. */
public final class LabelsTable implements DynamicTableSourceFactory, LookupTableSource {
    public static final class Lookup extends LookupFunction {
        private final Map<Long, List<RowData>> rows = new HashMap<>();

        @Override
        public void open(FunctionContext context) {
            for (long code = 0; code < 10_000; code++) {
                rows.put(code, List.of(GenericRowData.of(code, StringData.fromString("" + code))));
            }
        }

        @Override
        public Collection<RowData> lookup(RowData key) {
            return rows.get(key.getLong(0));
        }
    }

    @Override
    public LookupRuntimeProvider getLookupRuntimeProvider(LookupContext context) {
        return LookupFunctionProvider.of(new Lookup());
    }

    @Override
    public DynamicTableSource createDynamicTableSource(DynamicTableSourceFactory.Context context) {
        return this;
    }

    @Override
    public DynamicTableSource copy() {
        return this;
    }

    @Override
    public String asSummaryString() {
        return "labels";
    }

    @Override
    public String factoryIdentifier() {
        return "labels";
    }

    @Override
    public Set<ConfigOption<?>> requiredOptions() {
        return Set.of();
    }

    @Override
    public Set<ConfigOption<?>> optionalOptions() {
        return Set.of();
    }
}
