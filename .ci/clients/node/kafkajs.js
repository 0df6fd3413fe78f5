// The client checklist with kafkajs. It exits non-zero with one sentence at the
// first thing that is not as it must be. kafkajs brings gzip itself; the other
// codecs are its documented plug-in points.
'use strict'

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'
const { spawnSync } = require('child_process')
const fs = require('fs')
const { Kafka, CompressionTypes, CompressionCodecs, logLevel } = require('kafkajs')
const snappy = require('kafkajs-snappy')
const lz4 = require('lz4js')
const xxh32 = require('lz4js/xxh32.js')
const zstd = require('@bokuweb/zstd-wasm')
const { version } = require('kafkajs/package.json')

const PARTITIONS = 3
const RECORDS = 200
const STEP_MS = 60000

CompressionCodecs[CompressionTypes.Snappy] = snappy
// independent says in the head of a frame that its blocks are not linked, which lz4js leaves open:
// neither Kafka nor its Java clients read linked ones. A batch here is one block.
const independent = (frame) => {
  frame[4] |= 0x20
  frame[6] = (xxh32.hash(0, frame, 4, 2) >> 8) & 0xff
  return frame
}
CompressionCodecs[CompressionTypes.LZ4] = () => ({
  compress: async (encoder) => independent(Buffer.from(lz4.compress(encoder.buffer))),
  decompress: async (buffer) => Buffer.from(lz4.decompress(buffer))
})
CompressionCodecs[CompressionTypes.ZSTD] = () => ({
  compress: async (encoder) => Buffer.from(zstd.compress(encoder.buffer, 3)),
  decompress: async (buffer) => Buffer.from(zstd.decompress(buffer))
})

// secured says how to reach brokers that ask who it is, of which librdkafka's settings tell.
function secured () {
  const name = process.env.SECURED
  if (!name) return {}
  const lines = fs.readFileSync(`${name}.librdkafka.properties`, 'utf8').trim().split('\n')
  const settings = Object.fromEntries(lines.map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]))
  const file = (key) => settings[key] && fs.readFileSync(settings[key])
  const login = { mechanism: 'scram-sha-512', username: settings['sasl.username'], password: settings['sasl.password'] }
  return {
    ssl: { ca: [file('ssl.ca.location')], cert: file('ssl.certificate.location'), key: file('ssl.key.location') },
    sasl: login.username && login
  }
}

const kafka = new Kafka({ brokers: process.env.BOOTSTRAP.split(','), ...secured(), clientId: 'check', logLevel: logLevel.NOTHING })
const admin = kafka.admin()

class CheckFailed extends Error {}

function must (condition, sentence) {
  if (!condition) throw new CheckFailed(sentence)
}

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

async function until (what, condition, state = () => '') {
  const end = Date.now() + STEP_MS
  while (!(await condition())) {
    must(Date.now() < end, `timed out until ${what} ${state()}`)
    await sleep(20)
  }
}

async function step (name, call) {
  const began = Date.now()
  try {
    const result = await call()
    console.log(`  ${name}: ${((Date.now() - began) / 1000).toFixed(2)}s`)
    return result
  } catch (err) {
    if (!(err instanceof CheckFailed)) console.error(err)
    throw new CheckFailed(`${name}: ${err.message}`)
  }
}

function records (tag, count = RECORDS) {
  return Array.from({ length: count }, (_, i) => ({
    partition: i % PARTITIONS, key: `k-${i}`, value: `${tag}-${String(i).padStart(6, '0')}-${'x'.repeat(64)}`
  }))
}

const text = (r) => `${r.partition} ${r.key} ${r.value}`
const only = (list, p) => list.filter((r) => r.partition === p)

function compare (want, got) {
  for (let p = 0; p < PARTITIONS; p++) {
    const [w, g] = [only(want, p), only(got, p)]
    must(w.length === g.length, `partition ${p} has ${g.length} records, ${w.length} were produced`)
    w.forEach((r, i) => must(text(r) === text(g[i]), `partition ${p}, record ${i} is ${text(g[i])}, ${text(r)} was produced`))
  }
}

async function produce (topic, list, compression, idempotent) {
  const producer = kafka.producer({ idempotent, maxInFlightRequests: idempotent ? 1 : undefined })
  await producer.connect()
  for (let i = 0; i < list.length; i += 50) {
    await producer.send({ topic, compression, acks: -1, messages: list.slice(i, i + 50) })
  }
  await producer.disconnect()
}

// member starts a consumer of a group; seen and owned are what it has so far.
async function member (topic, groupId) {
  const consumer = kafka.consumer({ groupId, sessionTimeout: 10000, heartbeatInterval: 500, rebalanceTimeout: 15000, maxWaitTimeInMs: 500 })
  const m = { consumer, seen: [], owned: [], error: null }
  consumer.on(consumer.events.GROUP_JOIN, (e) => {
    m.owned = e.payload.memberAssignment[topic] || []
  })
  consumer.on(consumer.events.CRASH, (e) => { m.error = e.payload.error })
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({
    autoCommitInterval: 200,
    eachMessage: async ({ partition, message }) => {
      m.seen.push({ partition, key: String(message.key), value: String(message.value) })
    }
  })
  return m
}

async function leave (m) {
  await m.consumer.stop() // commits what eachMessage has finished
  await m.consumer.disconnect()
  if (m.error) throw m.error
}

async function consume (topic, want, group, seekTo) {
  const m = await member(topic, group)
  if (seekTo) seekTo.forEach(({ partition, offset }) => m.consumer.seek({ topic, partition, offset }))
  await until('every record is read', () => m.error || m.seen.length >= want.length, () => `(${m.seen.length} of ${want.length})`)
  await sleep(300)
  await leave(m)
  compare(want, m.seen)
}

async function groupOfTwo (topic, group, want) {
  const first = await member(topic, group)
  await until('the first member owns every partition', () => first.owned.length === PARTITIONS)
  const second = await member(topic, group)
  const state = () => JSON.stringify([first.owned, second.owned, first.seen.length, second.seen.length])
  await until('both members own a share', () => first.owned.length > 0 && second.owned.length > 0 &&
    String([...first.owned, ...second.owned].sort()) === '0,1,2', state)
  const shared = records('shared', 60)
  await produce(topic, shared, CompressionTypes.None, false)
  want = want.concat(shared)
  const has = (m) => m.seen.some((r) => r.value.startsWith('shared-'))
  const all = () => new Set([...first.seen, ...second.seen].map(text))
  await until('all records are seen by the two', () => all().size >= want.length && has(first) && has(second), state)
  await leave(first)
  await leave(second)
  const known = new Set(want.map(text))
  all().forEach((r) => must(known.has(r), `the members saw a record that was never produced: ${r}`))
  return want
}

async function checklist () {
  const tag = `${process.pid}-${Date.now()}`
  const [topic, group] = [`ci-kafkajs-${tag}`, `ci-group-kafkajs-${tag}`]
  await zstd.init()
  await admin.connect()
  await step('create', async () => {
    const created = await admin.createTopics({ topics: [{ topic, numPartitions: PARTITIONS, replicationFactor: Number(process.env.FACTOR || 1) }] })
    must(created, 'the broker says the topic exists')
  })
  let want = []
  for (const codec of ['None', 'GZIP', 'Snappy', 'LZ4', 'ZSTD']) {
    for (const idempotent of [false, true]) {
      const name = idempotent ? `${codec}-idempotent` : codec
      const list = records(name)
      await step(`produce ${name}`, () => produce(topic, list, CompressionTypes[codec], idempotent))
      want = want.concat(list)
    }
  }
  await step('stored as sent', async () => {
    const done = spawnSync(process.env.GOCLIENTS, ['topic', 'stored', topic, String(want.length)], { encoding: 'utf8' })
    must(done.status === 0, String(done.error || done.stderr).trim())
  })
  await step('consume from the start', () => consume(topic, want, `${group}-start`))
  want = await step('group of two members', () => groupOfTwo(topic, group, want))
  await sleep(50)
  const cut = Date.now()
  const more = records('more', 30)
  await step('resume from the commit', async () => {
    await produce(topic, more, CompressionTypes.None, false)
    await consume(topic, more, group)
  })
  await step('seek by timestamp', async () => {
    const offsets = await admin.fetchTopicOffsetsByTimestamp(topic, cut)
    for (const { partition, offset } of offsets) {
      const right = only(want, partition).length
      must(offset === String(right), `partition ${partition} answered offset ${offset}, ${right} is right`)
    }
    await consume(topic, more, `${group}-time`, offsets)
  })
  await step('delete', async () => {
    await admin.deleteTopics({ topics: [topic] })
    await until('the deleted topic is no longer listed', async () => !(await admin.listTopics()).includes(topic))
  })
  await admin.disconnect()
}

const began = Date.now()
checklist().then(() => {
  console.log(`client kafkajs ${version}: ok (${((Date.now() - began) / 1000).toFixed(1)}s)`)
  process.exit(0)
}, (err) => {
  console.error(`client kafkajs ${version}: FAILED ${err.message}`)
  process.exit(1)
})
