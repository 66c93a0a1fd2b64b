// SPDX-License-Identifier: Apache-2.0
import java.nio.ByteBuffer;
import java.util.*;
import java.util.stream.IntStream;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.protocol.types.*;
import org.apache.kafka.common.utils.Utils;

/**
 * For each argument NAME:KEY:VERSION, prints a request and a response as Kafka's message classes
 * write them. Each field holds a value derived from its name; see tests/unit/wire/test_golden.c.
 */
public class Messages {
    static long fnv1a(String name) {
        long hash = 0xcbf29ce484222325L;
        for (byte b : name.getBytes())
            hash = (hash ^ b) * 0x100000001b3L;
        return hash;
    }

    static Object value(Type type, String name, int index) {
        if (type instanceof Schema schema) {
            var struct = new Struct(schema);
            for (BoundField field : schema.fields())
                struct.set(field, value(field.def.type, field.def.name, 0));
            return struct;
        }
        if (type instanceof TaggedFields tagged) {
            var values = new TreeMap<Integer, Object>();
            tagged.fields().forEach((tag, field) -> values.put(tag, value(field.type, field.name, 0)));
            return values;
        }
        if (type.isArray()) {
            Type element = type.arrayElementType().get();
            return IntStream.range(0, element instanceof Schema ? 1 : 2)
                .mapToObj(i -> value(element, name, i)).toArray();
        }
        return scalar(type.toString().replaceAll("COMPACT_|NULLABLE_", ""), name, fnv1a(name) + index);
    }

    static Object scalar(String type, String name, long hash) {
        return switch (type) {
            case "BOOLEAN" -> (hash & 1) == 1;
            case "INT8" -> (byte) hash;
            case "INT16" -> (short) hash;
            case "INT32" -> (int) hash;
            case "INT64" -> hash;
            case "FLOAT64" -> Double.longBitsToDouble(hash);
            case "UUID" -> new Uuid(hash, hash);
            case "STRING" -> name;
            case "BYTES" -> ByteBuffer.wrap(name.getBytes());
            case "RECORDS" -> Type.RECORDS.read(
                ByteBuffer.allocate(4 + name.length()).putInt(name.length()).put(name.getBytes()).flip());
            default -> throw new IllegalArgumentException("no value for " + type);
        };
    }

    static void print(String name, short version, Schema schema, ApiMessage message) {
        var struct = (Struct) value(schema, name, 0);
        var filled = ByteBuffer.allocate(struct.sizeOf());
        struct.writeTo(filled);
        message.read(new ByteBufferAccessor(filled.flip()), version);
        byte[] written = Utils.toArray(MessageUtil.toByteBufferAccessor(message, version).buffer());
        System.out.println(name + " " + version + " " + HexFormat.of().formatHex(written));
    }

    public static void main(String[] arguments) {
        for (String argument : arguments) {
            String[] parts = argument.split(":");
            var api = ApiMessageType.fromApiKey(Short.parseShort(parts[1]));
            short version = Short.parseShort(parts[2]);
            if (version < api.lowestSupportedVersion() || version > api.highestSupportedVersion(true))
                continue;
            print(parts[0] + "Request", version, api.requestSchemas()[version], api.newRequest());
            print(parts[0] + "Response", version, api.responseSchemas()[version], api.newResponse());
        }
    }
}
