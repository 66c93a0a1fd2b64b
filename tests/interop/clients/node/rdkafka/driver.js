// SPDX-License-Identifier: Apache-2.0
//
// The driver of node-rdkafka. It has only the steps that secure_client_matrix.py uses;
// ../../client_driver_control.py describes them.
const readline = require('readline')
const { promisify } = require('util')
const Kafka = require('node-rdkafka')

const { env } = process
const options = {
  CA: 'ssl.ca.location',
  CERT: 'ssl.certificate.location',
  KEY: 'ssl.key.location',
  MECHANISM: 'sasl.mechanism',
  USER: 'sasl.username',
  PASSWORD: 'sasl.password',
}
const common = {
  'bootstrap.servers': process.argv[2],
  'security.protocol': (env.CLIENT_USER ? 'sasl_' : '') + (env.CLIENT_CA ? 'ssl' : 'plaintext'),
}
for (const [name, option] of Object.entries(options))
  if (env[`CLIENT_${name}`]) common[option] = env[`CLIENT_${name}`]

let producer, consumer

// Connects, or fails with the first refused login; librdkafka itself would try again.
const connect = client =>
  new Promise((resolve, reject) => {
    client.on('event.error', error => error.message === 'authentication failure' && reject(error))
    client.connect({ timeout: 60000 }, error => (error ? reject(error) : resolve()))
  })

const steps = {
  version: () => `${require('node-rdkafka/package.json').version.replace('v', '')}, librdkafka ${Kafka.librdkafkaVersion}`,
  producer() {
    producer = new Kafka.Producer({ ...common, dr_cb: true })
    // Unlike setPollInterval, this also delivers the errors that occur while connecting.
    setInterval(() => producer.isConnected() && producer.poll(), 20)
    return connect(producer)
  },
  send: (topic, partition, pair) =>
    new Promise((resolve, reject) => {
      const [key, value] = pair.split(':')
      producer.once('delivery-report', (error, report) => (error ? reject(error) : resolve(report.offset)))
      producer.produce(topic, +partition, Buffer.from(value), key, undefined, undefined, [{ h: 'v' }])
    }),
  async subscribe(topic, group) {
    consumer = new Kafka.KafkaConsumer({ ...common, 'group.id': group }, { 'auto.offset.reset': 'earliest' })
    consumer.setDefaultConsumeTimeout(100)
    await connect(consumer)
    consumer.subscribe([topic])
  },
  async poll() {
    const messages = await promisify(consumer.consume).call(consumer, 100)
    return messages.map(m => [m.partition, m.offset, m.key, m.value, `h=${m.headers[0].h}`].join(':'))
  },
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [step, ...words] = line.split(' ')
    try {
      console.log(['ok', (await steps[step](...words)) ?? []].flat().join(' '))
    } catch (error) {
      console.log('error', String(error).replaceAll('\n', ' '))
    }
  }
  process.exit()
}

main()
