/** The relay in real workerd: the suite that it shares with Node.js, and what only a Worker has. */
import { once } from 'node:events'
import { describe, expect, onTestFailed, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { windowBytes } from '../../../src/relay-formats/rendezvous.ts'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { toBase64Url } from '../../../src/dynamo/core/bytes/bytes.ts'
import { createPeer, createSecret } from '../../../src/entry/nodejs.ts'
import { listingDigest } from '../../../src/relay-formats/listing.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import {
  answerTo,
  barePeer,
  fillWindow,
  from,
  newKey,
  refusal,
  testRelay
} from '../../setup/relay/relay-fixtures.ts'
import { groupAt, mailboxRules, peerRules, type StartHost } from '../../setup/relay/relay-suite.ts'
import { samplesOf } from '../../setup/scrape.ts'
import { until } from '../../setup/until.ts'
import { virtualClock } from '../../setup/virtual-clock.ts'
import type { ProbedOptions } from '../../setup/workerd/probed-worker.ts'
import { workerdRelay, type WorkerdRelay } from '../../setup/workerd/workerd-relay.ts'

const dayMs = 86_400_000
const stored = { status: 'stored' }

async function worker(options?: ProbedOptions, folder?: string): Promise<WorkerdRelay> {
  const relay = await workerdRelay(folder ?? (await temporaryFolder()), options)
  onTestFinished(relay.kill)
  onTestFailed(() => console.log(relay.log()))
  return relay
}

const start: StartHost = ({ quotas, ...options } = {}) =>
  worker({ ...options, limits: { ...options.limits, ...quotas } })

/** Cloudflare hibernates only an object without a timer. */
async function hibernate(relay: WorkerdRelay, object: string): Promise<void> {
  expect(await relay.probe()).toMatchObject({ timers: 0 })
  await relay.probe(`hibernate/RELAY_${object}`)
}

const metricsOf = async ({ url }: WorkerdRelay) =>
  samplesOf(await (await fetch(`${url}/metrics`)).text())

peerRules(start)
mailboxRules(start)

describe('an object that hibernates', () => {
  test('keeps a circuit and its credit between all steps, and sleeps through pings', async () => {
    const relay = await worker()
    const ada = await barePeer(relay)
    const sleep = () => hibernate(relay, `TOPICS/${ada.topic}`)
    await sleep()
    ada.send({ type: 'ping' })
    await ada.first('pong')
    expect(await relay.probe()).toMatchObject({ wakes: 1 })
    const ben = await barePeer(relay)
    expect(await ada.first('arrived')).toMatchObject({ peer: ben.id })
    await sleep()
    ada.send({ type: 'open', circuit: 1, peer: ben.id })
    expect(await ben.first('open')).toMatchObject({ circuit: 2, peer: ada.id })
    await sleep()
    ada.sendOn(1, 100)
    await until(() => ben.receivedBytes === 100)
    await sleep()
    ben.send({ type: 'credit', circuit: 2, bytes: 100 })
    expect(await ada.first('credit', 'close')).toEqual({ type: 'credit', circuit: 1, bytes: 100 })
    await sleep()
    ben.socket.terminate()
    await Promise.all([ada.first('left'), ada.first('close')])
    expect(await relay.probe()).toMatchObject({ wakes: 6, rowsWritten: 0 })
  })

  test('stays awake for as long as bytes wait for a slow peer', async () => {
    const relay = await worker()
    const [ada, ben] = [await barePeer(relay), await barePeer(relay)]
    fillWindow(ada, ben, 1)
    await until(async () => (await relay.probe()).timers === 1)
    await until(() => {
      for (const { type } of ben.messages.splice(0)) if (type === 'ping') ben.send({ type: 'pong' })
      return ben.receivedBytes === windowBytes
    })
    expect(await relay.probe()).toMatchObject({ timers: 0 })
  })

  test('drops a silent peer when the next one arrives', async () => {
    const relay = await worker({ limits: { connectionsMax: 1 } })
    await hibernate(relay, `TOPICS/${(await barePeer(relay)).topic}`)
    await relay.probe('skip/200000')
    expect((await barePeer(relay)).messages.map(({ type }) => type)).toEqual([
      'challenge',
      'registered'
    ])
  })

  test('sleeps through the pings after an append, and closes the sockets of an expired mailbox', async () => {
    const relay = await worker({ limits: { idleDaysMax: 180 } })
    const { ada, connect, mailbox } = groupAt(relay)
    const { ping, next } = await connect()
    await ada.append(mailbox)
    expect(await ping()).toMatchObject([{ type: 'appended' }])
    await hibernate(relay, `MAILBOXES/${ada.id}`)
    const { wakes } = await relay.probe()
    expect([await ping(), await relay.probe()]).toMatchObject([[], { wakes }])
    await relay.probe(`skip/${181 * dayMs}`)
    await relay.probe(`alarm/${ada.id}`)
    expect(await next()).toBe('closed')
  })

  test('takes appends, pushes them, and still knows what each socket may do', async () => {
    const relay = await worker({ admitsByCookie: true })
    const { ada, url, connect } = groupAt(relay)
    const sleep = () => hibernate(relay, `MAILBOXES/${ada.id}`)
    const writer = await connect({ cookie: 'read create append' })
    const viewer = await connect({ cookie: 'read' })
    const poll = await fetch(`${url}?known=${listingDigest([])}&wait`, {
      headers: { cookie: 'read' }
    })
    for (const id of [1, 2]) {
      await sleep()
      writer.send({ type: 'list', id, known: '' })
      expect(await writer.next()).toMatchObject({ names: ada.names })
      await sleep()
      const segment = toBase64Url(ada.segment())
      writer.send({ type: 'append', id, segment })
      expect([await writer.next(), await viewer.next()]).toMatchObject([
        { result: stored },
        { segment }
      ])
      ada.names = ada.proposed
    }
    await poll.text()
    await sleep()
    viewer.send({ type: 'append', id: 1, segment: toBase64Url(ada.segment()) })
    expect(await viewer.next()).toBe('closed')
  })
})

test('a socket without a topic is told to name one, and must then prove that topic', async () => {
  const relay = await worker()
  const socket = new WebSocket(`${relay.url}/`)
  expect(JSON.parse(String((await once(socket, 'message'))[0]))).toEqual({
    ...refusal('Update the app'),
    needsTopic: true
  })
  socket.terminate()
  expect(await answerTo(relay, { topic: newKey().peerId })).toEqual(refusal('proof'))
})

test('acknowledged segments and the quotas outlast a kill, and a refused stranger writes no row', async () => {
  const [folder, options] = [await temporaryFolder(), { limits: { mailboxesMax: 1 } }]
  const first = await worker(options, folder)
  const { ada, mailbox } = groupAt(first)
  for (const replaces of [[], [], [1]]) await ada.append(mailbox, { replaces })
  await first.kill()
  const relay = await worker(options, folder)
  const stranger = groupAt(relay)
  expect(await stranger.mailbox.list('')).toEqual([])
  expect(await stranger.ada.append(stranger.mailbox)).toMatchObject({ status: 'full' })
  expect(await relay.probe()).toMatchObject({ rowsWritten: 0 })
  await ada.verify(httpMailbox(relay.url, ada.id, virtualClock()))
})

test('an idle mailbox stays while there is space', async () => {
  const relay = await worker()
  const { ada, mailbox } = groupAt(relay)
  await ada.append(mailbox)
  await relay.probe(`skip/${400 * dayMs}`)
  await relay.probe(`alarm/${ada.id}`)
  await ada.verify(mailbox)
})

test.each([{ idleDaysMax: 180 }, { mailboxesMax: 1 }])(
  'with %j, a mailbox expires unless it is read, gives its quota back, and can be refilled',
  async limits => {
    const relay = await worker({ limits })
    const { ada, mailbox } = groupAt(relay)
    const pass = async (days: number) => {
      await relay.probe(`skip/${days * dayMs}`)
      await relay.probe(`alarm/${ada.id}`)
    }
    await ada.append(mailbox)
    for (const days of [179, 179]) {
      await pass(days)
      await ada.verify(mailbox)
    }
    await pass(181)
    expect(await mailbox.list('')).toEqual([])
    expect(await metricsOf(relay)).toEqual({ relay_mailboxes: 0, relay_mailbox_stored_bytes: 0 })
    ada.names = []
    expect(await ada.append(mailbox)).toEqual(stored)
  }
)

test('a group past its appends of a day waits for the next, and no other group does', async () => {
  const relay = await worker({ limits: { mailboxDailyAppendsMax: 1 } })
  // Midnight must not pass during the test.
  await relay.probe(`skip/${1.5 * dayMs - (Date.now() % dayMs)}`)
  const [{ ada, mailbox }, other] = [groupAt(relay), groupAt(relay)]
  await ada.append(mailbox)
  await hibernate(relay, `MAILBOXES/${ada.id}`)
  await expect(ada.append(mailbox)).rejects.toThrow('mailboxDailyAppendsMax')
  expect(await other.ada.append(other.mailbox)).toEqual(stored)
  await relay.probe(`skip/${dayMs}`)
  expect(await ada.append(mailbox)).toEqual(stored)
})

test('an address past its requests of a day reaches no object, and another address does', async () => {
  const relay = await worker({ limits: { addressDailyRequestsMax: 1 } })
  const { ada, mailbox, post } = groupAt(relay)
  await mailbox.list('')
  await expect(mailbox.list('')).rejects.toThrow('addressDailyRequestsMax')
  expect(await answerTo(relay)).toEqual(refusal('addressDailyRequestsMax'))
  expect(await relay.probe()).toMatchObject({ objectRequests: 1 })
  expect((await post(ada.segment(), from('192.0.2.1').headers)).status).toBe(201)
})

test('a group moves from Node.js to a Worker and back, although its members never meet', async () => {
  const onNodejs = async () => testRelay({ mailboxes: await temporaryFolder() })
  const [secret, adasFolder] = [createSecret(), await temporaryFolder()]
  const visit = (relays: string, storage: string) =>
    createPeer({
      cluster: 'family',
      secret,
      replicas: 'all',
      listen: [],
      mailbox: true,
      relays,
      storage
    })
  for (const [index, { url }] of [await onNodejs(), await worker(), await onNodejs()].entries()) {
    {
      await using ada = await visit(url, adasFolder)
      await ada.put(['list', `${index}`], null, 'Tea')
      await ada.sent({ shared: true })
    }
    await using newcomer = await visit(url, 'memory')
    await until(() => newcomer.status().keys > index)
    expect((await newcomer.get(['list', '0'])).texts).toEqual(['Tea'])
  }
})
