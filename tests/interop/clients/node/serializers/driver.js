// SPDX-License-Identifier: Apache-2.0
//
// The driver of two registry clients, both over kafkajs; ../../serializers.py lists the steps.
const readline = require('readline')
const { Kafka, logLevel } = require('kafkajs')

const [name, broker, url] = process.argv.slice(2)
const library = require(name)
const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.ERROR, requestTimeout: 120000 })
const producer = kafka.producer()

// Each step has a new client, since a client caches the latest version.
const clients = {
  '@kafkajs/confluent-schema-registry': {
    async encode(topic, type, way, schema, record) {
      const subject = `${topic}-value`
      const { id } = await new library.SchemaRegistry({ host: url }).register({ type, schema }, { subject })
      const other = new library.SchemaRegistry({ host: url })
      return { value: await other.encode(way === 'latest' ? await other.getLatestSchemaId(subject) : id, record) }
    },
    decode: (topic, type, schema, { value }) => new library.SchemaRegistry({ host: url })
      .decode(value, type === 'AVRO' ? { AVRO: { readerSchema: JSON.parse(schema) } } : undefined),
  },
  '@confluentinc/schemaregistry': {
    // With auto-registration, this serializer would guess a schema from the record.
    async encode(topic, schemaType, way, schema, record) {
      const client = new library.SchemaRegistryClient({ baseURLs: [url] })
      const useSchemaId = await client.register(`${topic}-value`, { schemaType, schema })
      const settings = { register: { useSchemaId }, latest: { useLatestVersion: true },
        header: { useLatestVersion: true, schemaIdSerializer: library.HeaderSchemaIdSerializer } }[way]
      const Serializer = schemaType === 'AVRO' ? library.AvroSerializer : library.JsonSerializer
      const headers = {}
      const serializer = new Serializer(client, library.SerdeType.VALUE, { ...settings, validate: true })
      return { value: await serializer.serialize(topic, record, headers), headers }
    },
    decode(topic, type, schema, { value, headers }) {
      const Deserializer = type === 'AVRO' ? library.AvroDeserializer : library.JsonDeserializer
      return new Deserializer(new library.SchemaRegistryClient({ baseURLs: [url] }), library.SerdeType.VALUE,
        { useLatestVersion: true, validate: true }).deserialize(topic, value, headers)
    },
  },
}

const steps = {
  version: () => [require(`${name}/package.json`).version],
  async send(topic, kind, way, schema, record) {
    await producer.send({ topic, messages: [await clients[name].encode(topic, kind, way, schema, JSON.parse(record))] })
    return []
  },
  async read(topic, kind, schema, count) {
    const consumer = kafka.consumer({ groupId: `${process.pid}-${topic}`, maxWaitTimeInMs: 10 })
    const messages = []
    await consumer.subscribe({ topic, fromBeginning: true })
    await new Promise((done, failed) => consumer.run({
      eachMessage: async ({ message }) => messages.push(message) === +count && done() }).catch(failed))
    await consumer.disconnect()
    return Promise.all(messages.map(async m => JSON.stringify(await clients[name].decode(topic, kind, schema, m))))
  },
}

async function main() {
  await producer.connect()
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [step, ...words] = line.split(' ')
    try {
      console.log('ok', ...await steps[step](...words))
    } catch (error) {
      console.log('error', String(error).replaceAll('\n', ' '))
    }
  }
  process.exit()
}

main()
