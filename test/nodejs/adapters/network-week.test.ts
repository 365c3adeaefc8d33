/**
 * Real sockets through a week of skipped time. Short timers run as they are, so that the peers can
 * talk between two skips.
 */
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  authorityOf,
  createKey,
  createPeer,
  issueTicket,
  json,
  type Peer,
  type PeerOptions,
  type TicketOptions
} from '../../../src/entry/nodejs.ts'
import { patienceMs } from '../../setup/patience.ts'
import { eventually } from '../../setup/until.ts'

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000]
const skipMs = hourMs
/** A renewal is due after half of this, and a skip must not jump from before that to the end. */
const lifetimeMs = 3 * skipMs
/** Shorter timers are the timeouts of what is under way. */
const longTimerMs = 5 * minuteMs

/** Returns a function that moves both clocks on, and fires the long timers that are then due. */
function skippingTime(): (ms: number) => void {
  const { setTimeout: realTimeout, clearTimeout: realClear } = globalThis
  const [realWallMs, realMonotonicMs] = [Date.now, performance.now.bind(performance)]
  const timers = new Map<NodeJS.Timeout, { readonly dueMs: number; readonly fire: () => void }>()
  let skippedMs = 0
  // Not spies, which would keep each of a million calls.
  Date.now = () => realWallMs() + skippedMs
  performance.now = () => realMonotonicMs() + skippedMs
  vi.stubGlobal('setTimeout', (run: (...given: unknown[]) => void, ms = 0, ...given: unknown[]) => {
    const timer = realTimeout(run, ms, ...given)
    if (ms >= longTimerMs) timers.set(timer, { dueMs: Date.now() + ms, fire: () => run(...given) })
    return timer
  })
  vi.stubGlobal('clearTimeout', (timer: NodeJS.Timeout) => {
    timers.delete(timer)
    realClear(timer)
  })
  const signals = vi.spyOn(AbortSignal, 'timeout').mockImplementation(ms => {
    const late = new AbortController()
    setTimeout(() => late.abort(new DOMException('The time is over.', 'TimeoutError')), ms).unref()
    return late.signal
  })
  onTestFinished(() => {
    Date.now = realWallMs
    performance.now = realMonotonicMs
    signals.mockRestore()
    vi.unstubAllGlobals()
  })
  return ms => {
    skippedMs += ms
    const due = [...timers].filter(([, { dueMs }]) => dueMs <= Date.now())
    for (const [timer, { fire }] of due) {
      if (!timers.has(timer)) continue
      clearTimeout(timer)
      fire()
    }
  }
}

// It makes 168 rounds over real sockets, and each takes long on a busy machine.
test(
  'after a week, two peers still talk through their relay, and a client that renews its ticket writes and watches',
  { timeout: 300_000 },
  async () => {
    const skip = skippingTime()
    const key = createKey()
    // Peers count a skip as time without contact, and after a part of the grace period they would
    // join again.
    const shared = {
      cluster: 'shop',
      authority: authorityOf(key),
      storage: 'memory',
      partitions: 8,
      tombstoneGraceMs: 100 * dayMs
    }
    const start = async (
      terms: Partial<TicketOptions>,
      options: Partial<PeerOptions>
    ): Promise<Peer> => {
      const ticket: PeerOptions['ticket'] = ({ peerId }) =>
        issueTicket(key, { cluster: 'shop', peerId, ...terms })
      const peer = await createPeer({ ...shared, ticket, ...options })
      onTestFinished(() => peer.stop({ discard: true }))
      return peer
    }
    const edge = await start(
      { role: 'replica' },
      { durable: true, listen: ['/ip4/127.0.0.1/tcp/0/ws'] }
    )
    const join = edge.status().addresses
    const hidden = () =>
      start({ role: 'replica' }, { listen: ['/p2p-circuit'], relay: false, join })
    const [anna, ben] = [await hidden(), await hidden()]
    const client = await start(
      { lifetimeMs, grants: [{ prefix: 'day', read: true, write: true }] },
      { listen: [], join }
    )
    const isRelayed = (from: Peer, to: Peer) =>
      expect(from.status().links.find(({ peer }) => peer === to.peerId)?.way).toBe('relayed')
    await eventually(() => {
      isRelayed(anna, ben)
      expect(edge.members().map(({ status }) => status)).toEqual(['up', 'up', 'up'])
    })
    const lost: string[] = []
    for (const peer of [anna, ben, client])
      peer.addEventListener('connection:closed', ({ detail }) => {
        if (!peer.status().connections.some(each => each.peer === detail.peer))
          lost.push(detail.peer)
      })
    const live = client
      .collection('day', { codec: json<number>(), merge: 'last-write-wins' })
      .live()
    onTestFinished(live.subscribe(() => {}))

    for (let day = 1; day <= 7; day++) {
      for (let passedMs = 0; passedMs < dayMs; passedMs += skipMs) {
        skip(skipMs)
        // Each connection must carry an answer before the next skip, or its heartbeat would take it
        // for dead. A skip also ends the time of whatever is under way, such as a renewal, so a
        // read may need a second attempt.
        await Promise.all(
          [anna, ben, client].map(peer =>
            eventually(async () => void (await peer.get('day', { r: 3 })))
          )
        )
      }
      expect(lost, `on day ${day}`).toEqual([])
      expect(
        await anna.put(['day', `anna ${day}`], null, '1', { w: 3, timeoutMs: patienceMs })
      ).toMatchObject({ w: 3 })
      expect(await client.put(['day', `client ${day}`], null, '1')).toMatchObject({ durable: true })
      await eventually(() => expect(live.snapshot().entries).toHaveLength(2 * day))
    }
    expect(client.status().ticket?.expiresAt).toBeGreaterThan(Date.now())
    expect(client.status().ticket?.expiresAt).toBeLessThanOrEqual(Date.now() + lifetimeMs)
    isRelayed(anna, ben)
    // The places at the relay still hold, too.
    const newcomer = await start({ role: 'replica' }, { listen: [], weight: 0, join })
    await eventually(() => [anna, ben].forEach(peer => isRelayed(newcomer, peer)))
  }
)
