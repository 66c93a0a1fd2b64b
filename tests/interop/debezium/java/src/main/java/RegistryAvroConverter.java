// SPDX-License-Identifier: Apache-2.0
// A Kafka Connect converter that writes Avro in Confluent's wire format.
//
// Confluent's converter is not on Maven Central, and Apicurio's registers schemas only through
// Apicurio's own API. This class leaves the mapping of schemas and values to Apicurio's AvroData,
// and adds the registration through Confluent's API and the five-byte prefix.

import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.BinaryEncoder;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.RetriableException;
import org.apache.kafka.connect.storage.Converter;

public class RegistryAvroConverter implements Converter {
    private record Subject(String topic, org.apache.avro.Schema schema) {}

    private final AvroData data = new AvroData(1000);
    private final ObjectMapper json = new ObjectMapper();
    private final HttpClient http =
        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Map<Subject, Integer> ids = new HashMap<>();
    private String registry, suffix;

    @Override
    public void configure(Map<String, ?> settings, boolean isKey) {
        registry = (String) settings.get("schema.registry.url");
        suffix = isKey ? "-key" : "-value";
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        if (value == null) return null;
        org.apache.avro.Schema avro = data.fromConnectSchema(schema);
        int id = ids.computeIfAbsent(new Subject(topic, avro), this::register);
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        out.writeBytes(ByteBuffer.allocate(5).put((byte) 0).putInt(id).array());
        BinaryEncoder encoder = EncoderFactory.get().directBinaryEncoder(out, null);
        try {
            new GenericDatumWriter<>(avro).write(data.fromConnectData(schema, value), encoder);
        } catch (IOException e) {
            throw new IllegalStateException(e);
        }
        return out.toByteArray();
    }

    private int register(Subject subject) {
        try {
            String body = json.writeValueAsString(Map.of("schema", subject.schema().toString()));
            URI uri = URI.create(registry + "/subjects/" + subject.topic() + suffix + "/versions");
            HttpResponse<String> response = http.send(
                HttpRequest.newBuilder(uri)
                    .header("Content-Type", "application/vnd.schemaregistry.v1+json")
                    .POST(HttpRequest.BodyPublishers.ofString(body)).build(),
                HttpResponse.BodyHandlers.ofString());
            if (response.statusCode() != 200) throw new IllegalStateException(response.body());
            return json.readTree(response.body()).get("id").asInt();
        } catch (IOException | InterruptedException e) {
            throw new RetriableException(e);
        }
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] value) {
        throw new UnsupportedOperationException("this converter only writes");
    }
}
