// SPDX-License-Identifier: Apache-2.0

// The driver of franz-go's registry client, with hamba/avro; schema_registry_serializers.py lists the steps.
package main

import (
	"context"
	"encoding/json"
	"os"

	. "clients/steps"

	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

var (
	ctx      = context.Background()
	registry = Must(sr.NewClient(sr.URLs(os.Args[2])))
	header   sr.ConfluentHeader
)

// Versions of a schema have the same name, so they must not share the package's cache.
func parse(schema string) avro.Schema {
	return Must(avro.ParseWithCache(schema, "", &avro.SchemaCache{}))
}

func send(topic, kind, way, schema, record string) {
	subject := topic + "-value"
	types := map[string]sr.SchemaType{"AVRO": sr.TypeAvro, "JSON": sr.TypeJSON}
	found := Must(registry.CreateSchema(ctx, subject, sr.Schema{Schema: schema, Type: types[kind]}))
	if way == "latest" {
		found = Must(registry.SchemaByVersion(ctx, subject, -1))
	}
	payload := []byte(record)
	if kind == "AVRO" {
		var fields map[string]any
		Check(json.Unmarshal(payload, &fields))
		fields["n"] = int64(fields["n"].(float64))
		payload = Must(avro.Marshal(parse(found.Schema.Schema), fields))
	}
	client := Must(kgo.NewClient(kgo.SeedBrokers(os.Args[1])))
	defer client.Close()
	value := append(Must(header.AppendEncode(nil, found.ID, nil)), payload...)
	Check(client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr())
}

func decode(kind, schema string, value []byte) string {
	id, payload, err := header.DecodeID(value)
	Check(err)
	writer := Must(registry.SchemaByID(ctx, id))
	var fields map[string]any
	if writer.Type.String() != kind {
		panic("the schema's type is " + writer.Type.String())
	} else if kind == "AVRO" {
		both := Must(avro.NewSchemaCompatibility().Resolve(parse(schema), parse(writer.Schema)))
		Check(avro.Unmarshal(both, payload, &fields))
	} else {
		Check(json.Unmarshal(payload, &fields))
	}
	return string(Must(json.Marshal(fields)))
}

func read(topic, kind, schema string, count int) (records []string) {
	client := Must(kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.ConsumeTopics(topic)))
	defer client.Close()
	for len(records) < count {
		fetches := client.PollFetches(ctx)
		Check(fetches.Err())
		for _, record := range fetches.Records() {
			records = append(records, decode(kind, schema, record.Value))
		}
	}
	return records
}

func main() {
	Serve(func(step string, a []string) any {
		switch step {
		case "version":
			return Version("github.com/twmb/franz-go/pkg/sr")
		case "send":
			send(a[0], a[1], a[2], a[3], a[4])
			return nil
		case "read":
			return read(a[0], a[1], a[2], int(Number(a[3])))
		}
		panic("no step " + step)
	})
}
