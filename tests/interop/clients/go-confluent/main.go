// SPDX-License-Identifier: Apache-2.0

// The driver of confluent-kafka-go's Protobuf serializer; protobuf_serializers.py lists the steps.
// It is a module of its own because it needs cgo.
package main

import (
	"encoding/hex"
	"os"
	"time"

	. "clients/steps"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

func registry() schemaregistry.Client {
	return Must(schemaregistry.NewClient(schemaregistry.NewConfig(os.Args[2])))
}

func load(path string) {
	var set descriptorpb.FileDescriptorSet
	Check(proto.Unmarshal(Must(os.ReadFile(path)), &set))
	files := protoregistry.GlobalFiles
	for _, file := range set.File {
		if _, err := files.FindFileByPath(file.GetName()); err != nil {
			Check(files.RegisterFile(Must(protodesc.NewFile(file, files))))
		}
	}
}

func newMessage(name string) proto.Message {
	found := Must(protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name)))
	return dynamicpb.NewMessage(found.(protoreflect.MessageDescriptor))
}

func send(topic, way, name, encoded string) {
	message := newMessage(name)
	Check(proto.Unmarshal(Must(hex.DecodeString(encoded[2:])), message))
	config := protobuf.NewSerializerConfig()
	config.AutoRegisterSchemas, config.UseLatestVersion = way != "latest", way == "latest"
	serializer := Must(protobuf.NewSerializer(registry(), serde.ValueSerde, config))
	if way == "header" {
		serializer.SchemaIDSerializer = serde.HeaderSchemaIDSerializer
	}
	headers, value, err := serializer.SerializeWithHeaders(topic, message)
	Check(err)
	producer := Must(kafka.NewProducer(&kafka.ConfigMap{"bootstrap.servers": os.Args[1]}))
	defer producer.Close()
	done := make(chan kafka.Event, 1)
	Check(producer.Produce(&kafka.Message{TopicPartition: kafka.TopicPartition{Topic: &topic},
		Value: append([]byte{}, value...), Headers: headers}, done))
	Check((<-done).(*kafka.Message).TopicPartition.Error)
}

// The deserializer finds each record's message by the schema id and the message indexes.
func read(topic string, count int32) (records []string) {
	deserializer := Must(protobuf.NewDeserializer(registry(), serde.ValueSerde,
		protobuf.NewDeserializerConfig()))
	deserializer.MessageFactory = func(subject, name string) (any, error) {
		return newMessage(name), nil
	}
	consumer := Must(kafka.NewConsumer(&kafka.ConfigMap{"bootstrap.servers": os.Args[1],
		"group.id": "unused", "enable.auto.commit": false, "fetch.wait.max.ms": 10}))
	defer consumer.Close()
	Check(consumer.Assign([]kafka.TopicPartition{{Topic: &topic}}))
	for range count {
		record := Must(consumer.ReadMessage(time.Minute))
		message := Must(deserializer.DeserializeWithHeaders(topic, record.Headers, record.Value))
		// The deserializer returns nil for an empty message whose schema is named in a header.
		found, _ := message.(proto.Message)
		records = append(records, "0x"+hex.EncodeToString(Must(proto.Marshal(found))))
	}
	return records
}

func main() {
	Serve(func(step string, a []string) any {
		switch step {
		case "version":
			return Version("github.com/confluentinc/confluent-kafka-go/v2")
		case "load_messages":
			load(a[0])
		case "send_message":
			send(a[0], a[1], a[2], a[3])
		case "read_messages":
			return read(a[0], Number(a[2]))
		default:
			panic("no step " + step)
		}
		return nil
	})
}
