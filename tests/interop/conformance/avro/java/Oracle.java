// SPDX-License-Identifier: Apache-2.0
//
// A test oracle that uses Apache Avro's own library. differential_test.c sends the questions and checks the
// answers. Both are lines of tab-separated fields.
//
//   question   a writer's schema, a reader's schema, a value of the writer in hex
//   answer     the writer's toString(); "yes" if the reader is compatible, else "no"; the value as a
//              job should see it; the value written again in blocks, in hex; the value as the
//              reader sees it, or "-"
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.*;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.*;
import java.util.*;
import org.apache.avro.*;
import org.apache.avro.data.TimeConversions;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;
import org.apache.avro.util.TimePeriod;

public class Oracle {
    static final JsonNodeFactory JSON = JsonNodeFactory.instance;
    static final GenericData LOGICAL = new GenericData();

    static {
        for (Conversion<?> c : List.of(
                 new Conversions.DecimalConversion(), new Conversions.BigDecimalConversion(),
                 new Conversions.UUIDConversion(), new Conversions.DurationConversion(),
                 new TimeConversions.DateConversion(), new TimeConversions.TimeMillisConversion(),
                 new TimeConversions.TimeMicrosConversion(),
                 new TimeConversions.TimestampMillisConversion(),
                 new TimeConversions.TimestampMicrosConversion(),
                 new TimeConversions.TimestampNanosConversion(),
                 new TimeConversions.LocalTimestampMillisConversion(),
                 new TimeConversions.LocalTimestampMicrosConversion(),
                 new TimeConversions.LocalTimestampNanosConversion()))
            LOGICAL.addLogicalTypeConversion(c);
    }

    // As JSON, a time that is passed through keeps its fractional milliseconds.
    static JsonNode milliseconds(Instant t) {
        int nanos = t.getNano() % 1_000_000;
        var whole = java.math.BigDecimal.valueOf(t.toEpochMilli());

        return nanos == 0 ? JSON.numberNode(t.toEpochMilli())
                          : JSON.numberNode(whole.add(java.math.BigDecimal.valueOf(nanos, 6)));
    }

    static JsonNode logical(Schema s, Object datum) {
        if (datum instanceof ByteBuffer b)
            datum = b.duplicate();
        Object x = Conversions.convertToLogicalType(datum, s, s.getLogicalType(),
                                                    LOGICAL.getConversionFor(s.getLogicalType()));
        if (x instanceof LocalDate d)
            x = d.atStartOfDay();
        if (x instanceof LocalDateTime t)
            x = t.toInstant(ZoneOffset.UTC);
        if (x instanceof Instant t)
            return milliseconds(t);
        if (x instanceof LocalTime t)
            return milliseconds(Instant.EPOCH.plusNanos(t.toNanoOfDay()));
        if (x instanceof TimePeriod p)
            return JSON.objectNode()
                .put("months", p.getMonths()).put("days", p.getDays()).put("millis", p.getMillis());
        return JSON.textNode(x instanceof java.math.BigDecimal d ? d.toPlainString() : x.toString());
    }

    // Whether two records of the union have the same field names.
    static boolean hasTwins(Schema union) {
        var shapes = union.getTypes().stream().filter(b -> b.getType() == Schema.Type.RECORD)
            .map(b -> b.getFields().stream().map(Schema.Field::name).sorted().toList()).toList();
        return shapes.stream().distinct().count() < shapes.size();
    }

    static JsonNode seen(Schema s, Object datum) {
        ObjectNode object = JSON.objectNode();

        // The library has durations, but its parser does not know them.
        if (s.getLogicalType() == null && "duration".equals(s.getProp("logicalType")))
            LogicalTypes.duration().addToSchema(s);
        if (s.getLogicalType() != null)
            return logical(s, datum);
        return switch (s.getType()) {
            case NULL -> JSON.nullNode();
            case BOOLEAN -> JSON.booleanNode((Boolean) datum);
            case INT, LONG -> JSON.numberNode(((Number) datum).longValue());
            case FLOAT, DOUBLE -> JSON.numberNode(((Number) datum).doubleValue());
            case STRING, ENUM -> JSON.textNode(datum.toString());
            case FIXED -> JSON.binaryNode(((GenericFixed) datum).bytes());
            case BYTES -> JSON.binaryNode(((ByteBuffer) datum).array(), 0, ((ByteBuffer) datum).limit());
            case UNION -> {
                Schema branch = s.getTypes().get(GenericData.get().resolveUnion(s, datum));
                JsonNode value = seen(branch, datum);
                if (branch.getType() == Schema.Type.RECORD && hasTwins(s))
                    ((ObjectNode) value).put("@type", branch.getFullName());
                yield value;
            }
            case ARRAY -> JSON.arrayNode().addAll(
                ((List<?>) datum).stream().map(x -> seen(s.getElementType(), x)).toList());
            case MAP -> {
                ((Map<?, ?>) datum).forEach((k, v) -> object.set(k.toString(), seen(s.getValueType(), v)));
                yield object;
            }
            case RECORD -> {
                for (Schema.Field f : s.getFields())
                    object.set(f.name(), seen(f.schema(), ((GenericRecord) datum).get(f.pos())));
                yield object;
            }
        };
    }

    static Object read(Schema writer, Schema reader, byte[] bytes) throws IOException {
        // The stream hides the length. The library would check it against the size of an array's
        // items in the reader's schema, and so reject valid floats that are read as doubles.
        var stream = new BufferedInputStream(new ByteArrayInputStream(bytes));
        BinaryDecoder in = DecoderFactory.get().binaryDecoder(stream, null);
        Object datum = new GenericDatumReader<>(writer, reader).read(null, in);

        if (writer == reader && !in.isEnd())
            throw new IOException("bytes are left over");
        return datum;
    }

    static String answer(String[] question) throws IOException {
        Schema writer = new Schema.Parser().parse(question[0]);
        Schema reader = new Schema.Parser().parse(question[1]);
        byte[] bytes = HexFormat.of().parseHex(question[2]);
        boolean compatible = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
            == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
        Object datum = read(writer, writer, bytes);
        ByteArrayOutputStream again = new ByteArrayOutputStream();
        Encoder out = new EncoderFactory().configureBlockSize(64).blockingBinaryEncoder(again, null);
        String resolved = "-";

        new GenericDatumWriter<>(writer).write(datum, out);
        out.flush();
        try {
            if (compatible)
                resolved = seen(reader, read(writer, reader, bytes)).toString();
        } catch (AvroRuntimeException | ClassCastException e) {
            // The library's reader fails on some pairs that its own check calls compatible.
        }
        return String.join("\t", writer.toString(), compatible ? "yes" : "no",
                           seen(writer, datum).toString(),
                           HexFormat.of().formatHex(again.toByteArray()), resolved);
    }

    public static void main(String[] arguments) throws IOException {
        var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var out = new PrintWriter(System.out, false, StandardCharsets.UTF_8);

        for (String line; (line = in.readLine()) != null;) {
            try {
                out.println(answer(line.split("\t", -1)));
            } catch (IOException | RuntimeException e) {
                out.println(e.toString().replaceAll("\\s", " "));
            }
        }
        out.flush();
    }
}
