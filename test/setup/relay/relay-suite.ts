/** The tests that each host of the relay's rules must pass: Node.js, and a Worker in workerd. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { chunkBytesMax } from '../../../src/relay-formats/rendezvous.ts'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { toBase64Url } from '../../../src/dynamo/core/bytes/bytes.ts'
import { mailboxSegmentBytesMax } from '../../../src/dynamo/core/limits.ts'
import type { RelayMailboxOptions, RelayOptions } from '../../../src/entry/relay.ts'
import { proofNumber } from '../../../src/relay-formats/frames.ts'
import { listingDigest } from '../../../src/relay-formats/listing.ts'
import { MailboxWriter } from './mailbox-writer.ts'
import { testRandom } from '../network-peers.ts'
import {
  answerTo,
  barePeer,
  clusterKey,
  fillWindow,
  from,
  mailboxSocket,
  meshed,
  networkAt,
  newKey,
  refusal,
  registered,
  type BareOptions
} from './relay-fixtures.ts'
import { until } from '../until.ts'
import { virtualClock } from '../virtual-clock.ts'

export interface HostOptions extends Pick<RelayOptions, 'origins' | 'limits'> {
  readonly quotas?: RelayMailboxOptions['limits']
  /** True admits only the actions that a request's cookie names. */
  readonly admitsByCookie?: boolean
}

/** Starts a relay with mailboxes, which ends with its test. */
export type StartHost = (options?: HostOptions) => Promise<{ readonly url: string }>

export function groupAt(relay: { readonly url: string }) {
  const ada = new MailboxWriter()
  const url = `${relay.url}/mailboxes/${ada.id}`
  const post = (segment: Uint8Array, headers = {}) =>
    fetch(url, { method: 'POST', body: Buffer.from(segment), headers })
  const connect = (headers = {}) => mailboxSocket(url, headers)
  return { ada, url, post, connect, mailbox: httpMailbox(relay.url, ada.id, virtualClock()) }
}

export function peerRules(testRelay: StartHost): void {
  describe('topics', () => {
    test('a peer neither hears of another cluster, nor gets a circuit into it', async () => {
      const relay = await testRelay()
      const [ada, other] = [await barePeer(relay), await barePeer(relay, { key: newKey() })]
      other.send({ type: 'open', circuit: 1, peer: ada.id })
      await other.first('close')
      const ben = await barePeer(relay)
      ben.socket.close()
      await ada.first('left')
      expect(ada.messages.slice(2)).toMatchObject([
        { type: 'arrived', peer: ben.id },
        { type: 'left', peer: ben.id }
      ])
      expect(other.messages.map(({ type }) => type)).toEqual(['challenge', 'registered', 'close'])
    })

    test('a registration needs the keys of its peer and its topics, and counts once', async () => {
      const relay = await testRelay()
      const { peerId } = newKey()
      const changes: NonNullable<BareOptions['change']>[] = [
        sent => ({ ...sent, signature: '00'.repeat(64) }),
        sent => ({ ...sent, peer: peerId }),
        sent => ({ ...sent, url: 'https://other.example/' }),
        sent => ({ ...sent, topics: sent.topics.map(proof => ({ ...proof, topic: peerId })) })
      ]
      await barePeer(relay, {
        change: sent => {
          changes.push(() => sent)
          return sent
        }
      })
      for (const change of changes)
        expect(await answerTo(relay, { change })).toEqual(refusal('proof'))
    })

    test('a peer replaces its old connection, but not by what it signed for another relay', async () => {
      const [relay, seed] = [await testRelay(), testRandom.bytes(32)]
      await barePeer(relay, { seed, signedUrl: 'https://dishonest.example/' })
      const [old, ada] = [await barePeer(relay, { seed }), await barePeer(relay, { seed })]
      expect(await old.first('refused')).toEqual(refusal('identity'))
      await barePeer(relay, { seed, signedUrl: 'https://dishonest.example/' })
      const ben = await barePeer(relay)
      ben.send({ type: 'open', circuit: 1, peer: ada.id })
      expect(await ada.first('open', 'refused')).toMatchObject({ peer: ben.id })
    })
  })

  test('origins keep out the pages of other sites, and no program', async () => {
    const relay = await testRelay({ origins: ['https://Lists.example/'] })
    expect(await answerTo(relay, { headers: { origin: 'https://lists.example' } })).toEqual(
      registered
    )
    expect(await answerTo(relay, { headers: { origin: 'https://other.example' } })).toEqual(
      refusal('origin')
    )
    expect(await answerTo(relay)).toEqual(registered)
  })

  test('the bytes of circuits count against the quota', async () => {
    const relay = await testRelay({ limits: { hourlyBytesMax: 200_000 } })
    const [ada, ben] = [await barePeer(relay), await barePeer(relay)]
    fillWindow(ada, ben, 1)
    expect(await ada.first('refused')).toEqual(refusal('200000 bytes an hour'))
  })

  test('a circuit carries both lanes and gossip, far beyond its window', async () => {
    const relay = await testRelay()
    const frames: Record<string, Buffer> = {}
    const gossip = vi.fn(() => 'accept' as const)
    const ada = await networkAt(relay)
    const ben = await networkAt(
      relay,
      {},
      { gossip, frame: (_, lane, frame) => void (frames[lane] = Buffer.from(frame)) }
    )
    await meshed(ada, ben)
    expect(ada.connections()).toMatchObject([{ peer: ben.peerId, relayed: true }])
    for (const lane of ['request', 'bulk'] as const) {
      const bytes = testRandom.bytes(1_000_000)
      await until(() => ada.send(ben.peerId, lane, out => out.raw(bytes)))
      expect((await until(() => frames[lane])).equals(bytes)).toBe(true)
    }
    await until(() => {
      ada.publish(testRandom.bytes(8))
      return gossip.mock.calls.length > 0
    })
  })

  test('a peer with two secrets meets the peers of each', async () => {
    const [relay, next] = [await testRelay(), newKey()]
    const old = await networkAt(relay)
    await networkAt(relay, { clusterKeys: [next] })
    const rotating = await networkAt(relay, { clusterKeys: [next, clusterKey] })
    await until(() => rotating.connections().length === 2 && old.connections().length > 0)
    expect(old.connections()).toMatchObject([{ peer: rotating.peerId }])
  })

  test('two peers signal through the relay, and move to WebRTC', async () => {
    const relay = await testRelay()
    const pair = [await networkAt(relay, { listen: ['/webrtc'] }), await networkAt(relay)]
    await until(() => pair.every(each => each.connections()[0]?.transport === 'webrtc'))
    expect(pair[0]?.relays()).toMatchObject([{ connected: true }])
  })

  test.each(['connectionsMax', 'addressConnectionsMax', 'topicPeersMax'])(
    'a peer past %s is told so',
    async limit => {
      const relay = await testRelay({ limits: { [limit]: 1 } })
      expect(await answerTo(relay, from('2001:db8::1'))).toEqual(registered)
      expect(await answerTo(relay, from('2001:db8::2'))).toEqual(refusal(limit))
      expect(await answerTo(relay, from('192.0.2.1'))).toEqual(
        limit.startsWith('address') ? registered : refusal(limit)
      )
    }
  )

  test('a malformed message ends only its own connection', async () => {
    const relay = await testRelay()
    const ada = await barePeer(relay)
    for (const message of [
      '',
      '{"type":"registered"}',
      Buffer.of(1),
      Buffer.alloc(2 * chunkBytesMax)
    ]) {
      const { socket, id } = await barePeer(relay)
      socket.send(message)
      await until(() => ada.messages.some(each => each.type === 'left' && each.peer === id))
    }
    expect(ada.socket.readyState).toBe(ada.socket.OPEN)
  })
}

export function mailboxRules(testRelay: StartHost): void {
  const site = async (options?: HostOptions) => groupAt(await testRelay(options))

  test('one of two writers wins, a repeated append is stored once, and a forged one is refused', async () => {
    const { ada, mailbox, post } = await site()
    const rivals = [ada.segment(), ada.segment()]
    const race = () => Promise.all(rivals.map(async each => (await mailbox.append(each)).status))
    const statuses = await race()
    expect(statuses.toSorted()).toEqual(['conflict', 'stored'])
    expect(await race()).toEqual(statuses)
    expect(await mailbox.list('')).toHaveLength(1)
    expect(mailbox.relayWallMs()).toBeGreaterThan(0)
    expect((await post(new MailboxWriter().segment())).status).toBe(403)
  })

  test('the largest segment comes back intact, and a larger one is refused', async () => {
    const { ada, mailbox, post } = await site()
    expect(await ada.append(mailbox, { bytes: mailboxSegmentBytesMax })).toEqual({
      status: 'stored'
    })
    await ada.verify(mailbox)
    expect((await post(ada.segment({ bytes: mailboxSegmentBytesMax + 1 }))).status).toBe(400)
  })

  test('a full mailbox says what is free, and takes an append that shrinks it', async () => {
    const { ada, mailbox } = await site({ quotas: { mailboxBytesMax: 1000 } })
    await ada.append(mailbox, { bytes: 900 })
    expect(await ada.append(mailbox)).toMatchObject({ status: 'full', freeBytes: 100 })
    expect(await ada.append(mailbox, { replaces: [1] })).toEqual({ status: 'stored' })
  })

  test.each([
    ['storedBytesMax', 70_000],
    ['addressStoredBytesMax', 70_000],
    ['mailboxesMax', 2],
    ['addressMailboxesMax', 2]
  ])('%s holds for groups that arrive at once', async (limit, value) => {
    const relay = await testRelay({ quotas: { [limit]: value } })
    const found = async (address: string) => {
      const { ada, post } = groupAt(relay)
      return (await post(ada.segment({ bytes: 25_000 }), from(address).headers)).text()
    }
    const answers = await Promise.all([1, 2, 3, 4, 5].map(host => found(`2001:db8::${host}`)))
    expect(answers.filter(text => text.includes('"stored"'))).toHaveLength(2)
    expect(answers.filter(text => text.includes(`raise ${limit}`))).toHaveLength(3)
    expect(await found('192.0.2.1')).toContain(limit.startsWith('address') ? '"stored"' : limit)
  })

  test('a group that deletes its data makes room for another', async () => {
    const relay = await testRelay({ quotas: { storedBytesMax: 500_000 } })
    const [first, second] = [groupAt(relay), groupAt(relay)]
    const fill = async ({ ada, mailbox }: typeof first) =>
      (await ada.append(mailbox, { bytes: 400_000 })).status
    expect([await fill(first), await fill(second)]).toEqual(['stored', 'full'])
    await first.ada.append(first.mailbox, { replaces: [1] })
    expect(await fill(second)).toBe('stored')
  })

  test('the hook and the origins decide on requests, sockets and long polls', async () => {
    const { ada, url, post, connect } = await site({
      admitsByCookie: true,
      origins: ['https://a.example']
    })
    expect((await post(ada.segment(), { cookie: 'append' })).status).toBe(403)
    expect(
      (await post(ada.segment(), { cookie: 'create', origin: 'https://b.example' })).status
    ).toBe(403)
    expect((await post(ada.segment(), { cookie: 'create' })).status).toBe(201)
    expect(await (await fetch(`${url}?wait`)).json()).toMatchObject({ reason: 'admission' })
    expect((await connect()).first).toBe('closed')
    expect((await connect({ cookie: 'read' })).first).toMatchObject({ head: ada.proposed[0] })
  })

  test('no pong overtakes the news of an append, although the hook is slow', async () => {
    const { ada, post, connect } = await site({ admitsByCookie: true })
    const { first, ping } = await connect({ cookie: 'read slow' })
    expect([first, await ping()]).toMatchObject([{ head: '', confirmsHead: true }, []])
    await post(ada.segment(), { cookie: 'create' })
    expect(await ping()).toMatchObject([{ type: 'appended', name: ada.proposed[0] }])
  })

  test('a long poll has heartbeats until an append, and ends for a stale listing', async () => {
    const { ada, url, mailbox } = await site()
    const poll = () => fetch(`${url}?known=${listingDigest([])}&wait`)
    const reader = (await poll()).body?.getReader()
    onTestFinished(() => reader?.cancel())
    expect([await reader?.read(), await reader?.read()]).toMatchObject([
      { done: false },
      { done: false }
    ])
    await ada.append(mailbox)
    let heartbeats = 2
    while ((await reader?.read())?.done === false) heartbeats++
    // A poll that runs out has ten.
    expect(heartbeats).toBeLessThan(10)
    expect((await (await poll()).text()).length).toBeLessThan(10)
  })

  test('a reader who falls behind gets only names, until she acknowledges', async () => {
    const { ada, mailbox, connect } = await site()
    const { next, send } = await connect()
    const push = async () => {
      await ada.append(mailbox, { bytes: 10_000 })
      return next()
    }
    expect(await push()).toMatchObject({ name: ada.names[0], segment: expect.any(String) })
    expect(await push()).not.toHaveProperty('segment')
    send({ type: 'ack', bytes: 10_000 })
    send({ type: 'list', id: 1, known: '' })
    expect(await next()).toMatchObject({ names: ada.names })
    expect(await push()).toHaveProperty('segment')
  })

  test('only a member can join the queue of writers', async () => {
    const { ada, connect } = await site()
    const answerTo = async (proof: Uint8Array) => {
      const { send, next } = await connect()
      send({ type: 'queue', proof: toBase64Url(proof) })
      return next()
    }
    // A viewer has copies of the stored segments.
    expect(await answerTo(ada.segment())).toBe('closed')
    expect(await answerTo(new MailboxWriter().segment({ number: proofNumber }))).toBe('closed')
    expect(await answerTo(ada.segment({ number: proofNumber }))).toMatchObject({ type: 'turn' })
  })

  test('serves a segment from an offset, also just after it was replaced, but not after an erase', async () => {
    const { ada, mailbox, url } = await site()
    await ada.append(mailbox)
    const [first = ''] = ada.names
    const rest = (await mailbox.read(first))?.subarray(150)
    await ada.append(mailbox, { replaces: [1] })
    const progressed = vi.fn<(bytes: Uint8Array) => void>()
    expect(await mailbox.read(first, undefined, { offset: 150, progressed })).toEqual(rest)
    expect(progressed).toHaveBeenLastCalledWith(rest)
    expect(await mailbox.read(first)).toBeDefined()
    expect((await fetch(`${url}/${first}`)).status).toBe(410)
    expect((await fetch(`${url}/${first}?from=-1`)).status).toBe(400)
    await ada.append(mailbox, { replaces: [2], usesReserve: true })
    expect(await mailbox.read(first)).toBeUndefined()
  })
}
