#!/usr/bin/env node
// SPDX-License-Identifier: Apache-2.0
//
// A till: registers a schema, and sends each line of JSON on standard input as an order in Avro.
//
//   npm install kafkajs @kafkajs/confluent-schema-registry
//   node till.js SCHEMA [BROKERS [REGISTRY]]
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { SchemaRegistry, SchemaType } = require("@kafkajs/confluent-schema-registry");
const { Kafka, Partitioners } = require("kafkajs");

async function main(file, brokers = "127.0.0.1:9092", host = "http://127.0.0.1:8081") {
  const registry = new SchemaRegistry({ host });
  const schema = { type: SchemaType.AVRO, schema: readFileSync(file, "utf8") };
  const { id } = await registry.register(schema, { subject: "orders-value" });
  const producer = new Kafka({ brokers: brokers.split(",") })
    .producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for await (const line of createInterface({ input: process.stdin })) {
    const order = { at: Date.now(), ...JSON.parse(line) };
    const value = await registry.encode(id, order);
    await producer.send({ topic: "orders", messages: [{ key: order.id, value }] });
  }
  await producer.disconnect();
}

main(...process.argv.slice(2)).catch((error) => {
  console.error(error.message);
  process.exit(1);
});
