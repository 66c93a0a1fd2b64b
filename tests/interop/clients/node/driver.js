// SPDX-License-Identifier: Apache-2.0
//
// The driver of kafkajs; ../driver.py lists the steps.
const fs = require('fs')
const readline = require('readline')
const { Kafka, CompressionCodecs, CompressionTypes, ConfigResourceTypes, logLevel } = require('kafkajs')
const lz4 = require('lz4js')
const snappy = require('snappyjs')
const zstd = require('@bokuweb/zstd-wasm')

// kafkajs includes gzip and loads the other codecs as plugins.
const plugin = (pack, unpack) => () => ({
  compress: async encoder => Buffer.from(pack(encoder.buffer)),
  decompress: async buffer => Buffer.from(unpack(buffer)),
})
CompressionCodecs[CompressionTypes.Snappy] = plugin(snappy.compress, snappy.uncompress)
CompressionCodecs[CompressionTypes.LZ4] = plugin(lz4.compress, lz4.decompress)
CompressionCodecs[CompressionTypes.ZSTD] = plugin(zstd.compress, zstd.decompress)

const { CLIENT_CA, CLIENT_CERT, CLIENT_KEY, CLIENT_MECHANISM, CLIENT_USER, CLIENT_PASSWORD } = process.env
const read = path => path && fs.readFileSync(path)
const kafka = new Kafka({
  brokers: [process.argv[2]],
  ssl: CLIENT_CA && { ca: read(CLIENT_CA), cert: read(CLIENT_CERT), key: read(CLIENT_KEY) },
  sasl: CLIENT_USER && { mechanism: CLIENT_MECHANISM, username: CLIENT_USER, password: CLIENT_PASSWORD },
  connectionTimeout: 30000,
  logLevel: logLevel.ERROR,
})
const admin = kafka.admin()
const type = ConfigResourceTypes.TOPIC
const records = []
let producer, compression, transaction, consumer, consumerGroupId, crash
let owned = []

// Steps that return values.
const questions = {
  version: () => require('kafkajs/package.json').version,
  async send(topic, partition, ...pairs) {
    const messages = pairs
      .map(pair => pair.split(':'))
      .map(([key, value]) => ({ key, value, partition: +partition, headers: { h: 'v' } }))
    const [report] = await (transaction ?? producer).send({ topic, compression, messages })
    return +report.baseOffset + pairs.length - 1
  },
  async poll() {
    await new Promise(resolve => setTimeout(resolve, 100))
    if (crash) throw crash
    return records.splice(0)
  },
  assignment: () => owned,
  topics: () => admin.listTopics(),
  partitions: async topic =>
    (await admin.fetchTopicMetadata({ topics: [topic] })).topics[0].partitions.length,
  async setting(topic, name) {
    const found = await admin.describeConfigs({ resources: [{ type, name: topic }] })
    return found.resources[0].configEntries.find(entry => entry.configName === name).configValue
  },
  groups: async () => (await admin.listGroups()).groups.map(group => group.groupId),
  members: async group => (await admin.describeGroups([group])).groups[0].members.length,
  group_offset: async (groupId, topic) =>
    (await admin.fetchOffsets({ groupId, topics: [topic] }))[0].partitions[0].offset,
}

// Steps that only succeed or fail.
const orders = {
  producer(codec, kind) {
    compression = ['none', 'gzip', 'snappy', 'lz4', 'zstd'].indexOf(codec)
    producer = kafka.producer({
      idempotent: kind !== 'plain',
      transactionalId: kind === 'transactional' ? 'writer' : undefined,
    })
    return producer.connect()
  },
  begin: async () => (transaction = await producer.transaction()),
  commit: () => transaction.commit(),
  abort: () => transaction.abort(),
  send_offset: (topic, offset) =>
    transaction.sendOffsets({ consumerGroupId, topics: [{ topic, partitions: [{ partition: 0, offset }] }] }),
  async subscribe(topic, groupId, _, isolation, commits) {
    consumerGroupId = groupId
    consumer = kafka.consumer({
      groupId,
      readUncommitted: isolation === 'read_uncommitted',
      heartbeatInterval: 300,
      maxWaitTimeInMs: 300,
    })
    consumer.on(consumer.events.GROUP_JOIN, event => (owned = event.payload.memberAssignment[topic] ?? []))
    consumer.on(consumer.events.CRASH, ({ payload }) => (crash = payload.restart ? crash : payload.error))
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      autoCommit: commits === 'auto',
      async eachMessage({ partition, message }) {
        const headers = Object.entries(message.headers).map(header => header.join('='))
        records.push([partition, message.offset, message.key, message.value, headers].join(':'))
      },
    })
  },
  leave: () => consumer.disconnect(),
  create_topic: (topic, count, name, value) =>
    admin.createTopics({ topics: [{ topic, numPartitions: +count, configEntries: [{ name, value }] }] }),
  grow: (topic, count) => admin.createPartitions({ topicPartitions: [{ topic, count: +count }] }),
  change: (topic, name, value) =>
    admin.alterConfigs({ resources: [{ type, name: topic, configEntries: [{ name, value }] }] }),
  delete_records: (topic, offset) => admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset }] }),
  delete_topic: topic => admin.deleteTopics({ topics: [topic] }),
  delete_group: group => admin.deleteGroups([group]),
}

async function main() {
  await zstd.init()
  let connected
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [step, ...words] = line.split(' ')
    try {
      await (connected ??= admin.connect())
      const answer = await (questions[step] ?? orders[step])(...words)
      console.log(['ok', step in questions ? answer : []].flat().join(' '))
    } catch (error) {
      console.log('error', String(error).replaceAll('\n', ' '))
    }
  }
  process.exit()
}

main()
